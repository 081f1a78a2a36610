"""Buckets, and clusters that have one."""
import base64
import uuid

import pytest

from bucket.buckets import FileBucket, MinioBucket
from harness import cleanup
from harness.cluster import Cluster
from harness.node import COMBINED


@pytest.fixture
def bucket(tmp_path):
    return FileBucket(tmp_path / "bucket")


@pytest.fixture
def minio_bucket(tmp_path):
    return MinioBucket(tmp_path / "minio")


@pytest.fixture
def start_cluster(tmp_path, bucket):
    """start_cluster("NAME=VALUE", …, nodes=3, bucket=bucket) starts a cluster with a new `id`. Its nodes must stop cleanly after the test."""
    clusters = []

    def start(*settings, nodes=3, bucket=bucket, registry=False):
        cluster = Cluster(tmp_path / f"cluster{len(clusters)}", (COMBINED,) * nodes, [*(bucket.settings if bucket else ()), *settings])
        cluster.id = "A" + base64.urlsafe_b64encode(uuid.uuid4().bytes).decode()[1:22]
        for node in cluster.nodes:
            node.cluster_id = cluster.id
        clusters.append(cluster)
        cleanup.at_end(cluster.stop)
        return (cluster.with_registry() if registry else cluster).start()
    return start
