/* The reasons why a consumer group lags. They are the values of the field Cause in the response of GroupLag,
 * which is one of weir's own APIs. */
#pragma once

#define LAG_REBALANCES       "rebalances"
#define LAG_NO_MEMBERS       "no-members"
#define LAG_OPEN_TRANSACTION "open-transaction"
#define LAG_STUCK_PARTITION  "stuck-partition"
#define LAG_TOO_SLOW         "too-slow"
#define LAG_UNDECIDED        "undecided"
/* The group coordinator can't see that a group lags because of a quota (LAG_QUOTA) or a missing ACL
 * (LAG_NOT_AUTHORIZED). So the command-line tool finds these causes by asking the partitions' leaders. */
#define LAG_QUOTA            "quota"
#define LAG_NOT_AUTHORIZED   "not-authorized"

/* A special value of the field RetentionUsed in a NodeStatus response. That field says how near a lagging
 * group's oldest unread record is to being deleted by retention, in thousandths. This value means that
 * retention has already deleted records that the group hadn't read. */
enum { RETENTION_EXCEEDED = 1001 };
