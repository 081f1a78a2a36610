# The tagged fields are ours (metadata/snapshot.h). Kafka skips them.
# RaftIndex           Raft's index of the last entry in the snapshot; 0: Kafka wrote the snapshot
# ConfigurationIndex  Raft's index of the configuration that is in force there
data SnapshotHeaderRecord versions=0 flexible=0+

    Version                    int16  0+
    LastContainedLogTimestamp  int64  0+
    RaftIndex                  int64  0+  tag=0x7000 ignorable
    ConfigurationIndex         int64  0+  tag=0x7001 ignorable
