"""deploy/try_bucket.py, with which an owner tries a real bucket."""
import sys

import pytest

from bucket.buckets import WatchedBucket
from harness import ROOT
from harness.node import WEIR
from harness.process import run


def try_bucket(bucket, **options):
    flags = [f"--set={setting}" for setting in bucket.settings if not setting.startswith("bucket.url=")]
    return run(sys.executable, ROOT / "deploy/try_bucket.py", bucket.url, "--weir", WEIR, "--grace-ms", 2000, *flags, **options)


@pytest.mark.soak
def test_a_bucket_that_works_passes_and_keeps_almost_nothing(minio_bucket):
    assert "The bucket works" in try_bucket(minio_bucket).stdout
    left = minio_bucket.objects()
    assert len(left) <= 2 and all(name.startswith("weir-trial-") and name.endswith("/sweep/state") for name in left)


@pytest.mark.parametrize("method", ["PUT", "DELETE"])
def test_a_bucket_that_refuses_a_request_fails(method):
    bucket = WatchedBucket()
    bucket.before = lambda request: (403, "AccessDenied") if request.method == method else None
    said = try_bucket(bucket, code=1).stderr
    assert "FAILED" in said and "AccessDenied" in said and "=secret" not in said and "Objects may be left" in said


@pytest.mark.parametrize("words, error", [(["no-url"], "bucket.url must be"), (["s3://b", "--set=bucket.endpont=x"], "there is no setting")])
def test_a_mistake_in_the_settings_is_not_said_to_leave_objects(words, error):
    said = run(sys.executable, ROOT / "deploy/try_bucket.py", "--weir", WEIR, *words, code=1).stderr
    assert error in said and "Objects" not in said
