use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A small tmpfs that a test can fill. Unmounted on drop.
pub(crate) struct SmallDisk {
    folder: PathBuf,
}

const SIZE: u64 = 384 << 20;

impl SmallDisk {
    /// Mounts it at `folder`. Returns `None` if mounting is not permitted.
    pub(crate) fn mount(folder: &Path) -> Option<Self> {
        std::fs::create_dir_all(folder).unwrap();
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", &format!("size={SIZE}"), "skald-test"]).arg(folder);
        let output = mount.output().ok()?;
        output.status.success().then(|| SmallDisk { folder: folder.to_owned() })
    }

    /// Leaves no more than `free` bytes.
    pub(crate) fn fill(&self, free: u64) {
        let mut file = File::create(self.filler()).unwrap();
        let zeros = vec![0; 1 << 20];
        // Write until the disk is full.
        while file.write_all(&zeros).is_ok() {}
        let len = file.metadata().unwrap().len();
        file.set_len(len.saturating_sub(free)).unwrap();
    }

    /// Undoes [`SmallDisk::fill`].
    pub(crate) fn free(&self) {
        // The disk may have been emptied since.
        let _ = std::fs::remove_file(self.filler());
    }

    fn filler(&self) -> PathBuf {
        self.folder.join("filler")
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Its process may still have files open.
        let _ = Command::new("umount").arg("-l").arg(&self.folder).status();
    }
}
