/* The codes and limits of the APIs ListOwned and RemoveOwned. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum owned_kind { OWNED_GROUPS, OWNED_TRANSACTIONAL_IDS, OWNED_TOPICS, OWNED_SETTINGS, OWNED_KINDS };

/* In place of the time of an item's last use. */
#define OWNED_IN_USE      INT64_MAX /* it has members, or an open transaction */
#define OWNED_USE_UNKNOWN INT64_C(-1)

enum { OWNED_REMOVALS_MAX = 100 }; /* in one request */

static inline bool owned_is_idle(int64_t last_used_ms, int64_t since_ms)
{
    return last_used_ms != OWNED_IN_USE && last_used_ms <= since_ms;
}
