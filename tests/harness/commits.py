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
