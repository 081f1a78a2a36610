# The status page of one node asks the other nodes for their numbers. Status is JSON: see status_write_node() in
# broker/monitor/status.h. `weir status` asks with LimitsOnly for the tagged fields instead: LimitsReached (see
# broker/api/admin/node_status.h), and what ails the broker. The directories are given by their paths.
api NodeStatus key=28674 versions=0 flexible=0+ listeners=broker,controller

request
    NodeId     int32  0+  entity=brokerId
    LimitsOnly bool   0+  tag=0

response
    ErrorCode  int16  0+
    Status     bytes  0+
    LimitsReached  int32  0+  tag=0
    FullLogDirs         []string  0+  tag=1
    HangingLogDirs      []string  0+  tag=2
    UnreachableLeaders  []int32   0+  tag=3 entity=brokerId
