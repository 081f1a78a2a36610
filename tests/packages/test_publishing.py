"""What decides about a publication: docs/publishing.md. No workflow runs here, so these tests run the programs that the workflows call."""
import hashlib
import os
import re
import shutil
import zipfile

import pytest
import yaml

from harness import ROOT
from harness.cache import cached, conda_install
from harness.process import run
from packages.projects import NAMING

VERSION = NAMING["NAMES"]["VERSION"]
TAG, REPOSITORY = f"v{VERSION}", "code.example/owner/weir"
WORKFLOWS = sorted((ROOT / ".github/workflows").glob("*.yml"))
PLACES = ["github", "pypi", "npm", "maven", "image", "homebrew"]
CHOSEN = {"REPOSITORY": REPOSITORY, "GO_MODULE": f"{REPOSITORY}/packages/go", "IMAGE": "images.example/owner/weir",
          "MAVEN_GROUP": "example.owner", "MAVEN_UPLOAD": "https://jars.example",
          "HOMEBREW_TAP": "owner/homebrew-weir", "PUBLISH": f'"{" ".join(PLACES)}"'}


class Release:
    """A copy of the files that count, at the commit of a release."""

    def __init__(self, top):
        self.top = top
        shutil.copytree(ROOT / "packages", top / "packages")
        self.write("base/version.h", (ROOT / "base/version.h").read_text())
        self.write("CHANGELOG.md", f"## {VERSION}, 2027-01-01\n")
        self.write("LICENSE", "END OF TERMS AND CONDITIONS")
        self.write("deploy/debian/control", "Maintainer: The weir authors <weir@mail.example>")

    def write(self, name, text):
        (self.top / name).parent.mkdir(parents=True, exist_ok=True)
        (self.top / name).write_text(text)

    def choose(self, **names):
        text = (self.top / "packages/names").read_text()
        self.write("packages/names", re.sub(r"(?m)^(\w+)=(.*)$", lambda line: f"{line[1]}={names.get(line[1], line[2])}", text))

    def plan(self, *words, code=0):
        done = run(self.top / "packages/publishing.py", *words, code=code)
        return done.stderr if code else yaml.safe_load(re.search(r"(?m)^publish=(.*)", done.stdout)[1])


@pytest.fixture
def release(tmp_path):
    return Release(tmp_path)


def test_actionlint_accepts_the_workflows():
    """With shellcheck on the PATH, it also checks their scripts."""
    packages = ["actionlint", "shellcheck"]
    programs = cached("actionlint", packages, lambda directory: conda_install(directory / "env", packages)) / "env/bin"
    run(programs / "actionlint", *WORKFLOWS, cwd=ROOT, env={**os.environ, "PATH": f"{programs}:{os.environ['PATH']}"})


def test_the_workflows_call_only_targets_that_exist():
    text = "".join(path.read_text() for path in WORKFLOWS)
    called = {word for words in re.findall(r"(?:run: |  )make (?:-f \S+ )?([a-z -]+)", text) + re.findall(r"targets: ([a-z -]+)", text)
              for word in words.split()}
    assert len(called) > 10 and called <= set(re.findall(r"(?m)^\s*(?:make )?([a-z-]+)", run("make", "-s", "help", cwd=ROOT).stdout))


def test_each_job_that_can_publish_asks_the_plan():
    jobs = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())["jobs"]
    can_publish = r"secrets\.(?!BUCKET_)|': 'write'"  # the key of the trial bucket publishes nothing
    able = {name: job for name, job in jobs.items() if re.search(can_publish, str(job)) and name != "attest"}
    assert list(able) == PLACES and jobs["attest"]["if"] == "needs.plan.outputs.publish != '[]'"
    assert all(job["if"].startswith(f"contains(fromJSON(needs.plan.outputs.publish), '{name}')") for name, job in able.items())


def test_a_tag_publishes_nothing_until_the_owner_says_where(release):
    release.choose(**{**CHOSEN, "PUBLISH": ""})
    assert release.plan(REPOSITORY, TAG) == []
    release.choose(**CHOSEN)
    assert release.plan(REPOSITORY, TAG) == PLACES


def test_neither_a_fork_nor_a_trial_run_publishes(release):
    release.choose(**CHOSEN)
    assert release.plan("code.example/stranger/weir", TAG) == release.plan(REPOSITORY, "") == []


def test_a_tag_must_be_the_release_of_its_commit(release):
    assert "the tag is v9.9.9" in release.plan(REPOSITORY, "v9.9.9", code=1)
    release.write("CHANGELOG.md", f"## {VERSION}, not released yet\n")
    assert "this commit is no release" in release.plan(REPOSITORY, TAG, code=1)


def test_publishing_stops_for_each_choice_that_is_open(release):
    release.choose(**{**CHOSEN, "IMAGE": "registry.invalid/Weir", "HOMEBREW_TAP": "", "GO_MODULE": "other.example/go", "MAVEN_GROUP": "weir"})
    release.write("LICENSE", "See elsewhere.")
    release.write("deploy/debian/control", "Maintainer: The weir authors <weir@weir.invalid>")
    problems = re.findall(r"error: (?:the )?(\w+)", release.plan(REPOSITORY, TAG, code=1))
    assert problems == ["IMAGE", "HOMEBREW_TAP", "GO_MODULE", "MAVEN_GROUP", "IMAGE", "Maintainer", "LICENSE"]


@pytest.mark.parametrize("platforms", [[], ["macos-arm64"], ["macos-arm64", "macos-amd64"]], ids=len)
def test_the_formula_has_just_the_macs_that_have_passed(tmp_path, platforms):
    for platform in ["linux-amd64", *platforms]:
        (tmp_path / f"weir-{VERSION}-{platform}.tar.gz").write_text(platform)
    (tmp_path / "weir.rb").write_text("from an earlier run")
    run(ROOT / "packages/formula.py", tmp_path)
    assert (tmp_path / "weir.rb").exists() == bool(platforms)
    if platforms:
        found = re.findall(rf'url ".*/releases/download/{TAG}/weir-{VERSION}-(.*).tar.gz"\n *sha256 "(.*)"', (tmp_path / "weir.rb").read_text())
        assert found == [(platform, hashlib.sha256(platform.encode()).hexdigest()) for platform in platforms]


@pytest.mark.needs("gpg")
def test_the_bundle_for_maven_has_each_file_with_its_signature_and_checksums(release, tmp_path):
    release.choose(MAVEN_GROUP="example.owner", MAVEN_ARTIFACT="weir-junit")
    names = [f"weir-junit-{VERSION}{ending}" for ending in (".pom", ".jar", "-sources.jar", "-javadoc.jar")]
    for name in names:
        release.write(f"dist/{name}", name)
    env = {**os.environ, "GNUPGHOME": str(tmp_path)}
    try:
        run("gpg", "--batch", "--passphrase", "", "--quick-generate-key", "weir", "ed25519", env=env)
        run(tmp_path / "packages/maven_bundle.sh", "dist", "bundle.zip", cwd=tmp_path, env=env)
        with zipfile.ZipFile(tmp_path / "bundle.zip") as bundle:
            bundle.extractall(tmp_path / "bundle")
        for path in (tmp_path / f"bundle/example/owner/weir-junit/{VERSION}" / name for name in names):
            run("gpg", "--verify", f"{path}.asc", path, env=env)
            for kind in "md5", "sha1":
                assert path.with_name(f"{path.name}.{kind}").read_text().strip() == hashlib.new(kind, path.read_bytes()).hexdigest()
    finally:
        run("gpgconf", "--kill", "gpg-agent", env=env)
