# `weir accounts` asks a broker how much memory each user's state takes there. Every broker reports all of the metadata.
# Kind is enum account_kind of base/fairness/account.h. A null User is the common account.
api ListAccounts key=28682 versions=0 flexible=0+ listeners=broker

request

response
    ErrorCode  int16    0+
    Entries    []Entry  0+
        User   bytes?   0+  default=null
        Kind   int8     0+
        Bytes  int64    0+
