# The first message on a connection between two controllers. It says who connects, and which controller is expected there.
# VoterId        the expected controller; -1: any, and the connection is closed after the response
# IncarnationId  a random id of the sender's process. A new process of the same directory ends the connections of the one before
# Host, Port     where the sender listens. Host is empty if that is the address from which the connection comes; port 0: it can't be reached
# IsListed       the sender's own address is its entry in its cluster.nodes, and so replaces the receiver's entry for that node
# The response says which node has responded, and lists the addresses of the controllers that it knows, its own included.
api RaftHello key=28672 versions=0 flexible=0+ listeners=controller

request
    ClusterId      string  0+
    NodeId         int32   0+
    DirectoryId    uuid    0+
    IncarnationId  uuid    0+
    VoterId        int32   0+
    Host           string  0+
    Port           uint16  0+
    IsListed       bool    0+  tag=0

response
    ErrorCode     int16         0+
    ErrorMessage  string?       0+  default=null
    NodeId        int32         0+  default=-1
    DirectoryId   uuid          0+
    Controllers   []Controller  0+
        NodeId    int32         0+
        Host      string        0+
        Port      uint16        0+
    IsListed      bool          0+  tag=0
