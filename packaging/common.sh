# shellcheck shell=bash
# What the scripts of this folder share. They source it.

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
# shellcheck disable=SC2034 # The scripts use it.
target=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}")
umask 022
# The oldest glibc with which the packaged program runs.
glibc=2.28
# Counts that are mapped into memory cannot include the targets of calls, so neither build may expect those.
# shellcheck disable=SC2034 # The scripts use it.
profile_flags=-Cllvm-args=-disable-vp

say() { echo "packaging/${0##*/}: $*" >&2; }

fail() {
    say "$@"
    exit 2
}

# need PROGRAM...
need() {
    local program
    for program; do
        command -v "$program" >/dev/null || fail "this needs $program, which is not installed"
    done
}

# sources PATH...: the source files below these paths, each ended by NUL. Trying an example or a client leaves more
# there, such as node_modules and private keys. Without git, those are known by their names.
sources() {
    if git ls-files --error-unmatch -- "$1" >/dev/null 2>&1; then
        git ls-files -z -- "$@" ':!*.gitignore'
    else
        find "$@" -name '.?*' -prune \
            -o \( -name node_modules -o -name package-lock.json -o -name __pycache__ -o -name '*.egg-info' \) -prune \
            -o -type d \( -name build -o -name dist -o -name target \) -prune \
            -o -type f -print0
    fi
}

# copy_sources FROM TO PATH...: copies the source files below these paths of the folder FROM to the folder TO.
copy_sources() {
    mkdir -p "$2"
    (cd "$1" && sources "${@:3}" | tar --create --null --files-from - --mode u+w,go=rX) |
        tar --extract --no-same-owner --directory "$2"
}

# build_wheel FOLDER ARGUMENT...: builds the program with these arguments of maturin, and leaves it and its wheel in FOLDER.
# A profile fits only a build with the same tools and settings, since the names of functions have a hash of them.
build_wheel() {
    local tools=$target/dist-tools
    [ -x "$tools/bin/pip" ] || python3 -m venv "$tools"
    "$tools/bin/pip" install --quiet maturin==1.17.3 ziglang==0.17.1 build==1.6.1 setuptools==84.2.1
    PATH=$tools/bin:$PATH
    (cd "$root/packaging" && CARGO_TARGET_DIR=$target RUSTC_WRAPPER=$root/packaging/rustc-profiled \
        maturin build --release --locked --zig --compatibility "manylinux_${glibc/./_}" --out "$1" "${@:2}")
    python3 -m zipfile --extract "$1"/*.whl "$1/wheel"
    install "$1"/wheel/*.data/scripts/synod "$1/synod"
}

# glibc_of BINARY: the oldest glibc with which it runs.
glibc_of() {
    readelf --version-info "$1" | grep -oE 'GLIBC_[0-9.]+' | cut -d _ -f 2 | sort -V | tail -n 1
}

# stage BINARY PREFIX: installs the program, its manual pages, completions and documents in PREFIX/bin and PREFIX/share.
stage() {
    local program=$2/bin/synod share=$2/share
    mkdir -p "$2/bin" "$share"/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
    if [[ $(readelf --section-headers "$1") == *.symtab* ]]; then
        strip -o "$program" "$1"
    else
        cp "$1" "$program"
    fi
    chmod 755 "$program"

    "$program" man "$share/man/man1" >/dev/null
    gzip -9n "$share"/man/man1/*
    "$program" completions bash > "$share/bash-completion/completions/synod"
    "$program" completions zsh > "$share/zsh/site-functions/_synod"
    "$program" completions fish > "$share/fish/vendor_completions.d/synod.fish"

    # The documents link to the examples, the clients, the schemas and the crates' READMEs.
    (
        cd "$root" || exit
        mapfile -d '' linked < <(sources bridge prolog runtime udp-shim | grep -zE '\.cddl$|/README\.md$')
        copy_sources . "$share/doc/synod" docs examples clients ./*.md LICENSE-* "${linked[@]}"
    )
}
