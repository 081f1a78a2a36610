# A node asks a controller from which IP addresses the nodes call that have just started (broker/peer/address_exchange.h).
# JustStarted  the sender is such a node, so the controller notes the address from which this request comes
# Ip           16 bytes; IPv4 as ::ffff:a.b.c.d
# AgeMs        how long ago that node last called from there
api NodeAddresses key=28691 versions=0 flexible=0+ listeners=controller

request
    ClusterId    string  0+
    NodeId       int32   0+
    JustStarted  bool    0+

response
    ErrorCode   int16   0+
    Nodes       []Node  0+
        NodeId  int32   0+
        Ip      bytes   0+
        AgeMs   int32   0+
