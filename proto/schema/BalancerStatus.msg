# What the balancer does, as struct balancer_state in broker/control/balancer/state.h. NodeStatus carries it to the status page, and
# ListPartitionReassignments to the tools. Both carry it as bytes, without a version: later fields must have tags.
# Mode is off, propose or on. Leaving is balancer.leaving.brokers. Without HasPlan, only these two, Moves and the holds are known.
# An empty text means that there is no such thing, and a negative number that it is unknown.
data BalancerStatus versions=0 flexible=0+

    Mode            string   0+
    Leaving         []int32  0+  entity=brokerId
    # Those in progress come first. From is -1 if only the preferred leader changes.
    Moves           []Move   0+
        Topic       string   0+  entity=topicName
        Partition   int32    0+
        From        int32    0+  entity=brokerId
        To          int32    0+  entity=brokerId
        Reason      string   0+
        IsProposal  bool     0+
        AgeMs       int64    0+
        Bytes       int64    0+
        Copied      int64    0+
    HasPlan         bool     0+
    StepsLeft       int32    0+
    BytesLeft       int64    0+
    BytesPerSecond  int64    0+
    Pause           string   0+
    Obstacle        string   0+
    Holds           string   0+  tag=0
    HeldBrokers     []int32  0+  tag=1 entity=brokerId
