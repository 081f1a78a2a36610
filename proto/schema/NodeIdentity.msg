# A node that starts for the first time asks the other nodes which cluster they belong to (broker/server/forming.h).
# Request: Voters is controller.quorum.voters of the node that asks; it is empty if that node won't vote. Clients connect to
# that node at Host and Port.
# Response: ClusterId is empty if the node that responds belongs to no cluster yet. Loaded is true if it knows all registered
# nodes. Holder is the host:port of another node that already uses the requested NodeId. Voter is the registered host:port of the
# controller with that id, unless it is certain that this controller has no vote.
api NodeIdentity key=28680 versions=0 flexible=0+ listeners=controller

request
    NodeId  int32   0+
    Voters  string  0+
    Host    string  0+
    Port    uint16  0+

response
    ErrorCode  int16    0+
    NodeId     int32    0+  default=-1
    ClusterId  string   0+
    Voters     string   0+
    Loaded     bool     0+
    Holder     string?  0+  default=null
    Voter      string   0+  tag=0
