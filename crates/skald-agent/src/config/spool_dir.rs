//! The default spool directory.

use skald_model::seam::Disk;
use std::path::{Path, PathBuf};

/// The positions file name whose spool is simply called `spool`.
const USUAL: &str = "positions.yaml";

/// The spool directory next to the positions file: `spool` for `positions.yaml`, otherwise named after the file, because several agents may
/// keep their positions in one directory.
pub(super) fn beside(positions: &Path, disk: &dyn Disk) -> PathBuf {
    let shared = positions.with_file_name("spool");
    let own = with_suffix(positions, ".spool");
    let is_usual = positions.file_name().is_some_and(|name| name == USUAL);
    if is_usual || (disk.list(&own).is_err() && is_older(positions, &shared, disk)) { shared } else { own }
}

/// Whether the spool at `shared` was created by the first release, which used that name for every positions file.
fn is_older(positions: &Path, shared: &Path, disk: &dyn Disk) -> bool {
    let has_state = |positions: &Path| disk.open(&with_suffix(positions, ".skald")).is_ok();
    disk.list(shared).is_ok() && has_state(positions) && !has_state(&positions.with_file_name(USUAL))
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use skald_testkit::SimDisk;

    #[track_caller]
    fn check(there: &[&str], positions: &str, want: &str) {
        let disk = SimDisk::new();
        for path in there {
            disk.create_dir_all(Path::new(path).parent().expect("it lies in a folder")).expect("there is room");
            disk.plant(Path::new(path), b"");
        }
        assert_eq!(beside(Path::new(positions), &*disk), Path::new(want), "{positions} beside {there:?}");
    }

    #[test]
    fn each_positions_file_has_a_spool_of_its_own() {
        check(&[], "/p/positions.yaml", "/p/spool");
        check(&[], "/p/a.yaml", "/p/a.yaml.spool");
        check(&[], "a.yaml", "a.yaml.spool");
        check(&["/p/spool/lock"], "/p/a.yaml", "/p/a.yaml.spool");
        check(&["/p/spool/lock", "/p/positions.yaml.skald", "/p/a.yaml.skald"], "/p/a.yaml", "/p/a.yaml.spool");
    }

    #[test]
    fn a_spool_of_the_first_release_is_gone_on_with() {
        check(&["/p/spool/lock", "/p/a.yaml.skald"], "/p/a.yaml", "/p/spool");
        check(&["/p/spool/lock", "/p/a.yaml.skald", "/p/a.yaml.spool/lock"], "/p/a.yaml", "/p/a.yaml.spool");
    }
}
