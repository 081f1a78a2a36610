/* The codes and limits of ListOwned and RemoveOwned. These APIs of weir list and remove the items that one
 * user owns, such as groups, transactional ids and topics. */
#pragma once
#include <stdint.h>

enum owned_kind { OWNED_GROUPS, OWNED_TRANSACTIONAL_IDS, OWNED_TOPICS, OWNED_SETTINGS, OWNED_KINDS };

/* Special values for the time at which a group, a transactional id or another item of a user was last
 * used. */
#define OWNED_IN_USE      INT64_MAX /* the item has members or an open transaction right now */
#define OWNED_USE_UNKNOWN INT64_C(-1)

enum { OWNED_REMOVALS_MAX = 100 }; /* the most items that one RemoveOwned request removes */

static inline bool owned_is_idle(int64_t last_used_ms, int64_t since_ms)
{
    return last_used_ms != OWNED_IN_USE && last_used_ms <= since_ms;
}
