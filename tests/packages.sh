# shellcheck shell=bash
# Installs the programs that tests need. The script that sources this defines `wanted`, which prints lines of a Debian
# package and a command that succeeds where it is not needed any more.

say() { printf '%s: %s\n' "$0" "$*" >&2; }

missing() {
    wanted | while read -r package check; do
        sh -c "$check" >/dev/null 2>&1 || echo "$package"
    done
}

# Installs what is missing, as root on Debian and its kin, and the modules of Python that are named. Fails, and says how
# to install them, if packages are missing in the end.
install_wanted() {
    local packages package module
    mapfile -t packages < <(missing)
    if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
        if ((${#packages[@]})); then
            say "installing ${packages[*]}"
            export DEBIAN_FRONTEND=noninteractive
            local install=(apt-get install -y -qq --no-install-recommends)
            apt-get update -qq
            # Another release may not have one of them, which is no reason to go without all.
            "${install[@]}" "${packages[@]}" >/dev/null ||
                for package in "${packages[@]}"; do "${install[@]}" "$package" >/dev/null; done
        fi
        # Debian lacks some, and a Python that is not the system's does not see the system's packages.
        for module; do
            python3 -c "import $module" 2>/dev/null || python3 -m pip install --quiet "$module"
        done
        mapfile -t packages < <(missing)
    fi
    ((${#packages[@]})) || return 0
    say "packages are missing: sudo apt-get install ${packages[*]} (or add /usr/sbin to PATH)"
    return 1
}
