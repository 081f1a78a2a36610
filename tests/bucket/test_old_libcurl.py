"""The bucket with the libcurl of old systems, which the portable programs load there."""
import os

import pytest

from bucket.buckets import MinioBucket
from harness.cache import cached, conda_install
from harness.certificates import Authority
from harness.node import weir
from harness.process import run

# The old libcurl has an old OpenSSL, whose calls must not reach the OpenSSL that the usual build links. The portable programs need no such
# help, because they export no function.
LOADER = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <string.h>
void *dlopen(const char *name, int flags)
{
    void *(*next)(const char *, int) = dlsym(RTLD_NEXT, "dlopen");
    return name && strstr(name, "libcurl") ? next(LIBCURL, flags | RTLD_DEEPBIND) : next(name, flags);
}
"""


def environment_with_libcurl(version):
    def install(directory):
        conda_install(directory / "env", [f"libcurl={version}"])
        run("cc", "-shared", "-fPIC", f'-DLIBCURL="{directory}/env/lib/libcurl.so.4"', "-xc", "-", "-o", directory / "loader.so", input=LOADER)

    return os.environ | {"LD_PRELOAD": str(cached(f"libcurl-{version}", [version, LOADER], install) / "loader.so")}


@pytest.mark.no_sanitizer
@pytest.mark.parametrize("version", ["7.61.1", "7.76.1"], ids=["red_hat_8", "red_hat_9"])  # old on purpose
def test_a_bucket_works_over_tls_and_only_its_authority_is_trusted(tmp_path, version):
    def check(*settings, code=0):
        done = weir("server", "--check", "--data", tmp_path / "data", *(f"--set={s}" for s in (*minio.settings, *settings)), code=code,
                    env=environment_with_libcurl(version))
        return done.stdout + done.stderr

    minio = MinioBucket(tmp_path / "minio", Authority(tmp_path / "authority"))
    assert f"remove objects in {minio.url}" in check()
    assert "certificate" in check(f"bucket.ca.location={Authority(tmp_path / 'other').file}", code=78)
    assert "must be http://" in check(f"bucket.endpoint={minio.endpoint.replace('//', '//user:password@')}", code=78)
