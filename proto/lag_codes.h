/* The reasons why a consumer group lags. They are the values of the field Cause in the response of GroupLag,
 * which is one of weir's own APIs. */
#pragma once

#define LAG_REBALANCES       "rebalances"
#define LAG_NO_MEMBERS       "no-members"
#define LAG_OPEN_TRANSACTION "open-transaction"
#define LAG_STUCK_PARTITION  "stuck-partition"
#define LAG_TOO_SLOW         "too-slow"
#define LAG_UNDECIDED        "undecided"
/* The group coordinator can't see the next two causes, so the command-line tool finds them by asking the
 * partitions' leaders. */
#define LAG_QUOTA            "quota"
#define LAG_NOT_AUTHORIZED   "not-authorized"

/* In a NodeStatus response, a TroubledGroup's RetentionUsed says how much of the retention the group's lag
 * has used up, in thousandths. This special value means that retention has already deleted records that the
 * group hadn't read. */
enum { RETENTION_EXCEEDED = 1001 };
