//! Tests of the data folder.

use super::*;
use std::collections::BTreeMap;

#[test]
fn a_name_that_no_node_can_have_is_refused() {
    let root = tempfile::tempdir().unwrap();
    let long = "n".repeat(MAX_NAME_BYTES + 1);
    for name in ["", "a\nb", "tunnel:prices", &long] {
        let refused = Folder::open(root.path(), Some(name)).unwrap_err();
        assert!(matches!(refused, FolderError::Name(_)), "{refused}");
    }
    assert_eq!(Folder::open(root.path(), Some("tünnel 1")).unwrap().name, "tünnel 1");
}

#[test]
fn a_folder_has_one_holder_and_keeps_its_identity() {
    let root = tempfile::tempdir().unwrap();
    let first = Folder::open(root.path(), Some("one")).unwrap();
    let (_, id) = first.space("local").unwrap();
    let second = Folder::open(root.path(), Some("two"));
    let said = second.unwrap_err().to_string();
    assert!(said.contains(&format!("process {}", std::process::id())), "{said}");
    drop(first);
    let again = Folder::open(root.path(), Some("two")).unwrap();
    assert_eq!(again.name, "one");
    assert_eq!(again.space("local").unwrap().1, id);
}

#[test]
fn a_space_that_is_begun_anew_is_the_one_or_the_other_after_a_crash() {
    let root = tempfile::tempdir().unwrap();
    let folder = Folder::open(root.path(), Some("one")).unwrap();
    let member = |member| MemberFile {
        member,
        nonce: String::new(),
        key: String::new(),
        generation: 0,
        contacts: BTreeMap::new(),
        vouchers: Vec::new(),
    };
    let (space, id) = folder.space("s").unwrap();
    folder.become_member("s", &member(2)).unwrap();
    fs::write(space.join("log"), "damaged").unwrap();
    fs::write(space.join(files::RETENTION), "7d").unwrap();
    let aside = folder.begin_anew("s", id, &member(4)).unwrap();
    assert_eq!(fs::read_to_string(aside.join("log")).unwrap(), "damaged");
    assert_eq!(folder.space("s").unwrap(), (space.clone(), id));
    assert_eq!(folder.membership("s").unwrap(), Some(member(4)));
    assert!(!space.join("log").exists());
    assert_eq!(fs::read_to_string(space.join(files::RETENTION)).unwrap(), "7d");

    // A crash between the two renames, and before the first.
    let joining = root.path().join(JOINING).join("s");
    fs::rename(&space, &joining).unwrap();
    drop(folder);
    let folder = Folder::open(root.path(), None).unwrap();
    assert_eq!(folder.membership("s").unwrap(), Some(member(4)));
    make(&joining).unwrap();
    write_json(&joining.join(MEMBER), &member(5)).unwrap();
    drop(folder);
    let folder = Folder::open(root.path(), None).unwrap();
    assert_eq!(folder.membership("s").unwrap(), Some(member(4)));
    assert!(!joining.exists());
}

#[test]
fn what_cannot_be_begun_anew_leaves_nothing() {
    let root = tempfile::tempdir().unwrap();
    let folder = Folder::open(root.path(), Some("one")).unwrap();
    let (space, id) = folder.space("s").unwrap();
    fs::write(root.path().join("left"), "no folder").unwrap();
    let member = MemberFile {
        member: 1,
        nonce: String::new(),
        key: String::new(),
        generation: 0,
        contacts: BTreeMap::new(),
        vouchers: Vec::new(),
    };
    assert!(folder.begin_anew("s", id, &member).is_err());
    assert!(space.exists());
    assert!(!root.path().join(JOINING).join("s").exists());
}

#[test]
fn a_folder_of_another_version_is_refused_by_name() {
    let root = tempfile::tempdir().unwrap();
    for version in [FIRST_VERSION - 1, VERSION + 1] {
        fs::write(root.path().join("version"), format!("{version}\n")).unwrap();
        let said = Folder::open(root.path(), None).unwrap_err().to_string();
        assert!(said.contains(&format!("is of format {version}, and")), "{said}");
    }
}

#[test]
fn a_damaged_file_is_named_with_its_remedy() {
    let files = [
        ("node.json", "the name that the node had"),
        ("version", "write 8 into it"),
        ("spaces/local/genesis.json", "restore a backup"),
    ];
    for (file, remedy) in files {
        let root = tempfile::tempdir().unwrap();
        let open = || Folder::open(root.path(), None)?.space(LOCAL);
        open().unwrap();
        fs::write(root.path().join(file), "{\"na").unwrap();
        let said = open().unwrap_err().to_string();
        assert!(said.contains(file) && said.contains(remedy), "{said}");
    }
}
