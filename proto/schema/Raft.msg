# Carries one Message of proto/quorum.proto from a voter to another. The response only says that it arrived.
api Raft key=28673 versions=0 flexible=0+ listeners=controller

request
    Message  bytes  0+

response
    ErrorCode  int16  0+
