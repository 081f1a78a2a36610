/* The client for which a leader calls the share coordinator and writes dead letters. That work takes its turns, and uses its quota. */
#pragma once
#include "metadata/quota.h"

struct share_client {
    uint64_t user;             /* request_user_hash() */
    struct quota_client quota; /* without a user: no quota applies */
};
