"""To which commit the results of `make bench` and `make soak` belong."""
from harness import ROOT
from harness.process import run


def git(*words):
    return run("git", "-C", ROOT, *words).stdout.strip()


def clean_commit(ignored):
    """The last commit that has changed files other than the ignored ones, or None if such a change isn't committed."""
    code = ["--", ".", f":(exclude){ignored}"]
    if not (ROOT / ".git").exists() or git("status", "--porcelain", *code):
        return None
    return git("log", "-1", "--format=%H", *code)[:8]


def changed_test_files(old, new, ignored):
    """The files test_*.py in which two commits differ, and those that import them. None if any other kind of file is affected."""
    diff = run("git", "-C", ROOT, "diff", "--name-only", "--no-renames", old, new, "--", ".", f":(exclude){ignored}", code=None)
    files, due = set(), {ROOT / name for name in diff.stdout.splitlines()}
    while due and all(file.match("test_*.py") for file in due):
        files |= due
        imports = f"^ *(from|import) .*({'|'.join(file.stem for file in due)})"
        due = {ROOT / name for name in run("git", "-C", ROOT, "grep", "-lE", imports, "--", "*.py", code=None).stdout.splitlines()} - files
    return None if due or diff.returncode != 0 else files
