/* Identifies the share consumer on whose behalf a partition's leader calls the share coordinator and writes
 * dead letters. That work counts against the client's quota, and waits for the turn of the client's user. */
#pragma once
#include "metadata/quota.h"

struct share_client {
    /* Identifies the client's user for fair queueing: request_user_hash() of the client's request. */
    uint64_t user;
    struct quota_client quota; /* if this names no user, no quota applies */
};
