# The tagged fields are ours, and hold Raft's configuration (metadata/voters.h). Kafka skips them.
# ServerId       the voter's id in Raft, which stands for one directory
# Role           0: it votes; 1 and 2: it doesn't vote yet
# Port           0: the endpoint isn't recorded
# AwaitedNodeId  a fixed voter whose old directory was removed, and whose new directory hasn't been added yet; -1: none
data KRaftVersionRecord versions=0 flexible=0+

    Version          int16     0+
    KRaftVersion     int16     0+
    Servers          []Server  0+  tag=0x7000 ignorable
        NodeId       int32     0+
        ServerId     int32     0+
        DirectoryId  uuid      0+
        Role         int8      0+
        Listener     string    0+
        Host         string    0+
        Port         uint16    0+
    AwaitedNodeId    int32     0+  tag=0x7001 default=-1 ignorable
    retired 0x7002  # records that weir 0.4.0 has written may have it
