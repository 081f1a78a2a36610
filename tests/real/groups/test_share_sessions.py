"""The share sessions of different users."""
from real.messages import Client
from real.sweep_world import new_cluster

OPEN, CLOSE, NOT_FOUND, LIMIT_REACHED = 0, -1, 122, 133


def test_a_user_cannot_take_the_sessions_of_others(tmp_path):
    """One user gets only three quarters of the sessions, and can't close the session of another user's member."""
    def fetch(client, member, epoch):
        return client.call("ShareFetch", 2, GroupId="g", MemberId=member, ShareSessionEpoch=epoch, Topics=[],
                           ForgottenTopicsData=[])["ErrorCode"]

    cluster = new_cluster(tmp_path, 1)
    node = cluster.nodes[0]
    node.settings += ["group.share.max.share.sessions=200", "allow.everyone.if.no.acl.found=true"]
    node.start()
    with Client(node.bootstrap, "owner") as greedy, Client(node.bootstrap, "honest") as honest:
        assert [fetch(greedy, f"m{i}", OPEN) for i in range(200)] == [0] * 150 + [LIMIT_REACHED] * 50
        assert fetch(honest, "worker", OPEN) == 0
        assert fetch(greedy, "worker", CLOSE) == NOT_FOUND
        assert fetch(honest, "worker", 1) == 0
    cluster.stop()
