# TimeLeftMs and VisibleFrom are ours: how long the broker still waits, and the offset from which the metadata agrees with the
# response (0: any).
api Envelope key=58 versions=0 flexible=0+ listeners=controller

request
    RequestData        bytes   0+
    RequestPrincipal   bytes?  0+
    ClientHostAddress  bytes   0+
    TimeLeftMs         int32   0+  tag=0x7000 default=-1

response
    ResponseData  bytes?  0+  default=null
    ErrorCode     int16   0+
    VisibleFrom   int64   0+  tag=0x7000
