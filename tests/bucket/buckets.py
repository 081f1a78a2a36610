"""Buckets for tests of real processes. Each has `url`, the `settings` of a node, and objects()."""
from pathlib import Path


class FileBucket:
    """A directory."""

    def __init__(self, path):
        self.path = Path(path)
        self.path.mkdir()
        self.url = f"file://{self.path}"
        self.settings = [f"bucket.url={self.url}"]

    def objects(self):
        """The set of all names, as CLUSTER_ID/NAME."""
        return {str(file.relative_to(self.path)) for file in self.path.rglob("[!.]*") if file.is_file()}
