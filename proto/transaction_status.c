#include "proto/transaction_status.h"
#include <stddef.h>

static const char *const names[TRANSACTION_STATE_NAMES] = {
    [TRANSACTION_EMPTY] = "Empty",
    [TRANSACTION_ONGOING] = "Ongoing",
    [TRANSACTION_PREPARE_COMMIT] = "PrepareCommit",
    [TRANSACTION_PREPARE_ABORT] = "PrepareAbort",
    [TRANSACTION_COMPLETE_COMMIT] = "CompleteCommit",
    [TRANSACTION_COMPLETE_ABORT] = "CompleteAbort",
    [6] = "Dead",
    [7] = "PrepareEpochFence",
};

const char *transaction_state_name(int state)
{
    return state >= 0 && state < TRANSACTION_STATE_NAMES ? names[state] : NULL;
}
