# A broker asks the leader of _schemas, on behalf of a client of the schema registry. broker/services/registry/state/registry.h says
# which fields each Operation uses.
# ErrorCode is that of a coordinator. MayHaveWritten says that the operation may take effect despite it.
# Status is 0, or an error_code of the REST API. References is JSON, and Extras are the members metadata and
# ruleSet of a JSON object. Settings is a JSON object, or empty.
# Version 0 is retired. No field of the request is ignorable, so an older leader gets no request that it would misread.
api Registry key=28685 versions=1 flexible=0+ listeners=broker

request
    Operation       int8    0+
    User            bytes?  0+  default=null
    Subject         bytes?  0+  default=null
    Version         int32   0+
    Id              int32   0+
    Prefix          bytes   0+
    Skip            int32   0+
    WithDeleted     bool    0+
    LatestOnly      bool    0+
    WithText        bool    0+
    WithImports     bool    0+
    WithDefaults    bool    0+
    Permanent       bool    0+
    Force           bool    0+
    Type            int8    0+
    Text            bytes   0+
    NormalizedText  bytes   0+
    References      bytes   0+
    Fingerprint     int64   0+
    Level           int8    0+
    Mode            int8    0+
    Normalize       int8    0+
    Extras          bytes   0+
    Settings        bytes   0+
    Guid            uuid    0+

response
    ErrorCode       int16      0+
    MayHaveWritten  bool       0+
    Status          int32      0+
    Message         bytes      0+
    Fingerprint     int64      0+
    Level           int8       0+
    Mode            int8       0+
    Normalize       int8       0+
    HasMore         bool       0+
    NextSubject     bytes?     0+  default=null
    NextSkip        int32      0+
    Ids             []int32    0+
    Guids           []uuid     0+
    LastId          int32      0+
    Settings        bytes      0+
    AcceptsFlaws    bool       0+
    Entries         []Entry    0+
        Roles       int8       0+
        Subject     bytes      0+
        Version     int32      0+
        Id          int32      0+
        IsDeleted   bool       0+
        Type        int8       0+
        Text        bytes      0+
        References  bytes      0+
        Extras      bytes      0+
        Guid        uuid       0+
