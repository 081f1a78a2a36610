api UnregisterController key=94 versions=0 flexible=0+ listeners=broker,controller

request
    ControllerId  int32  0+

response
    ThrottleTimeMs  int32    0+
    ErrorCode       int16    0+
    ErrorMessage    string?  0+
