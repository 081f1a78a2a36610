# The status page of one node asks the other nodes for their numbers. Status is JSON: see status_write_node() in
# broker/monitor/status.h. `weir status` asks with LimitsOnly for LimitsReached: see broker/api/node_status.h.
api NodeStatus key=28674 versions=0 flexible=0+ listeners=broker,controller

request
    NodeId     int32  0+  entity=brokerId
    LimitsOnly bool   0+  tag=0

response
    ErrorCode  int16  0+
    Status     bytes  0+
    LimitsReached  int32  0+  tag=0
