"""File systems of a fixed size, and the faults of disks. A test that makes a file system needs the marker `root`."""
import contextlib
import errno
import fcntl
import os
import struct
import subprocess
from pathlib import Path

from harness import BIN
from harness.process import run

EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2


class Tmpfs:
    """`with Tmpfs(path, megabytes):` a small file system at that path."""

    def __init__(self, path, megabytes):
        self.path, self.megabytes = Path(path), megabytes

    def __enter__(self):
        self.path.mkdir(parents=True, exist_ok=True)
        run("mount", "-t", "tmpfs", "-o", f"size={self.megabytes}m", "none", self.path)
        return self

    def remount(self, options):
        """Returns False if the kernel refuses, as it refuses `ro` while files are open for writing."""
        return run("mount", "-o", f"remount,{options}", self.path, code=None).returncode == 0

    def grow(self, megabytes):
        assert self.remount(f"size={megabytes}m")

    def __exit__(self, *exception):
        run("umount", "--lazy", self.path)


class Image:
    """`with Image(path, megabytes):` an ext4 file system in a file. It can be shut down, as when a disk dies, and frozen()."""

    def __init__(self, path, megabytes):
        self.path, self.file, self.megabytes = Path(path), Path(f"{path}.img"), megabytes

    def __enter__(self):
        self.path.mkdir(parents=True, exist_ok=True)
        with self.file.open("wb") as f:
            f.truncate(self.megabytes << 20)
        run("mkfs.ext4", "-q", "-F", self.file)
        run("mount", "-o", "loop", self.file, self.path)
        return self

    def die(self):
        """From now on, every read and write is an I/O error."""
        fd = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        finally:
            os.close(fd)

    def back(self):
        """Mounts a copy, as if the disk had been removed and inserted again. Processes with open files keep the dead disk."""
        dead, self.file = self.file, Path(f"{self.file}+")
        run("cp", "--sparse=always", dead, self.file)
        run("umount", "--lazy", self.path)
        run("mount", "-o", "loop", self.file, self.path)
        dead.unlink()

    def __exit__(self, *exception):
        run("umount", "--lazy", self.path)
        self.file.unlink()


@contextlib.contextmanager
def frozen(image):
    """`with frozen(image):` each write to the file system waits, as on a disk that hangs. Not even kill -9 ends a process that waits there.
    So a process of its own thaws the file system when its input ends, which also happens if the test is killed."""
    script = 'trap "" PIPE; fsfreeze --freeze "$0" && { echo frozen; cat; fsfreeze --unfreeze "$0"; }'
    with subprocess.Popen(["sh", "-c", script, image.path], stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as keeper:
        assert keeper.stdout.readline() == b"frozen\n"
        yield


def allow_delayed_syncs(node):
    """Prepares a node for delayed_syncs(), from its next start on."""
    assert (BIN / "slow_syncs.so").exists(), "`make integration-build` builds it"
    node.env.update(LD_PRELOAD=str(BIN / "slow_syncs.so"), SLOW_SYNCS=str(node.dir / "slow-syncs"))


@contextlib.contextmanager
def delayed_syncs(nodes, ms, directory="/"):
    """`with delayed_syncs(nodes, ms):` each sync of these nodes takes that much longer. A node that is slow already keeps its delay."""
    with contextlib.ExitStack() as undo:
        for link in (Path(node.env["SLOW_SYNCS"]) for node in nodes):
            if not link.is_symlink():
                link.symlink_to(f"{ms}:{directory}")
                undo.callback(link.unlink)
        yield


def fill_disk(path):
    """Makes a file that takes all the free space of its file system."""
    with open(path, "wb", buffering=0) as f:
        for step in (1 << 20, 1024):
            try:
                while True:
                    os.posix_fallocate(f.fileno(), f.seek(0, os.SEEK_END), step)
            except OSError as e:
                assert e.errno == errno.ENOSPC


@contextlib.contextmanager
def full(disk):
    """`with full(disk):` another program's file takes all its free space."""
    fill_disk(disk.path / "filler")
    yield
    (disk.path / "filler").unlink()
