/* How the simulated clients react to errors: as Java's client does in odd seeds, and as librdkafka does in even seeds.
 * reactions.def is the table.
 * Always: an error that is fatal to the real client fails the seed. A client that makes an exception cites docs/guarantees.md. */
#pragma once
#include "tests/sim/sim.h"

enum client_library { LIBRARY_JAVA, LIBRARY_LIBRDKAFKA };

/* The request in whose response an error is. */
enum error_place {
    IN_PRODUCE = 1 << 0,           /* of the batch that follows the last acknowledged batch */
    IN_LATER_PRODUCE = 1 << 1,     /* an earlier batch isn't acknowledged yet */
    IN_OVERTAKEN_PRODUCE = 1 << 2, /* a later batch is acknowledged already */
    IN_TXN_PRODUCE = 1 << 3,
    IN_INIT_PRODUCER_ID = 1 << 4,
    IN_ADD_PARTITIONS = 1 << 5,
    IN_TXN_OFFSETS = 1 << 6, /* AddOffsetsToTxn and TxnOffsetCommit */
    IN_END_TXN = 1 << 7,
    IN_FETCH = 1 << 8,
    IN_SHARE_FETCH = 1 << 9,
    IN_SESSION = 1 << 10, /* Fetch, ShareFetch or ShareAcknowledge has failed as a whole */
    IN_LIST_OFFSETS = 1 << 11,
    IN_FIND_COORDINATOR = 1 << 12,
    IN_JOIN_GROUP = 1 << 13,
    IN_SYNC_GROUP = 1 << 14,
    IN_HEARTBEAT = 1 << 15,       /* also LeaveGroup */
    IN_CLASSIC_COMMIT = 1 << 16,  /* OffsetCommit with group.protocol=classic */
    IN_CONSUMER_COMMIT = 1 << 17, /* OffsetCommit with group.protocol=consumer */
    IN_GROUP_HEARTBEAT = 1 << 18, /* ConsumerGroupHeartbeat and ShareGroupHeartbeat */
    IN_OFFSET_FETCH = 1 << 19,

    IN_ANY_PRODUCE = IN_PRODUCE | IN_LATER_PRODUCE | IN_OVERTAKEN_PRODUCE | IN_TXN_PRODUCE,
    IN_TXN_STEP = IN_ADD_PARTITIONS | IN_TXN_OFFSETS | IN_END_TXN,
    IN_TXN = IN_INIT_PRODUCER_ID | IN_TXN_STEP,
    IN_ANY_READ = IN_FETCH | IN_SHARE_FETCH | IN_LIST_OFFSETS,
    IN_CLASSIC_GROUP = IN_JOIN_GROUP | IN_SYNC_GROUP | IN_HEARTBEAT | IN_CLASSIC_COMMIT,
    IN_GROUP = IN_CLASSIC_GROUP | IN_CONSUMER_COMMIT | IN_GROUP_HEARTBEAT | IN_OFFSET_FETCH
};

enum reaction {
    REACT_NONE,      /* there is no error */
    REACT_RETRY,     /* sends the request again */
    REACT_FIND_NODE, /* asks for the leader or the coordinator, and then sends the request again */
    REACT_REPORT,    /* tells the application that this request has failed, and goes on */
    REACT_NEW_EPOCH, /* raises its producer epoch, and sends all unacknowledged batches again from sequence 0 */
    REACT_ABORT,     /* the application must abort the transaction */
    REACT_FENCED,    /* ends, as a producer must that was replaced or whose transaction has timed out */
    REACT_RESET,     /* gives up its position or its session */
    REACT_REJOIN,    /* gives up its partitions, and joins again with the same member id */
    REACT_NEW_MEMBER, /* likewise, but without a member id */
    REACT_FATAL,      /* ends, or throws an exception that applications don't expect */
    REACT_AS_JAVA     /* only in the table: librdkafka sends no request that can get this error */
};

enum client_library library_of_seed(const struct sim *s);
enum reaction reaction_look_up(enum client_library library, enum error_place place, int16_t code);
/* Like reaction_look_up(), but fails the seed instead of returning REACT_FATAL. */
enum reaction react_as(enum client_library library, enum error_place place, int16_t code);
enum reaction react(const struct sim *s, enum error_place place, int16_t code); /* as the seed's library */

static inline bool reaction_is_retry(enum reaction r)
{
    return r == REACT_RETRY || r == REACT_FIND_NODE;
}
