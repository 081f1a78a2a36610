/* Sends and receives the messages between voters, which proto/quorum.proto describes. A message may be dropped; the library and the
 * timers repeat what is still needed. */
#pragma once
#include "quorum/delivery.h"
#include "quorum/message_kinds.h"
#include "quorum/peers.h"
#include "quorum/storage.h"

enum {
    APPEND_BYTES_MAX = 1 << 20, /* the library's longer appends are split into several messages */
    APPEND_ENTRIES_MAX = 1024,
    MESSAGE_OVERHEAD_MAX = 256 << 10 /* a decoded message may take this much more memory than its bytes */
};

struct messages {
    const struct quorum_env *env;
    const struct core *core;
    const struct storage *storage;
    const struct delivery *delivery;
    struct peers *peers; /* is updated by each message */
};

/* Sends a message with the server ids that it has. Returns false if it was dropped. */
bool message_send(const struct quorum_env *env, int32_t node, int32_t epoch, Quorum__Message out);
void messages_send(struct messages *m, const struct raft_message *message); /* an effect of the core */
/* Sends an extra heartbeat, an empty append after entry `at`, to each voter that has stored entry `least`. */
void messages_send_heartbeats(struct messages *m, uint64_t at, uint64_t least);
/* wants_response: the node should respond if its disk is empty, too. */
void messages_send_empty_disk(struct messages *m, int32_t node, bool wants_response);
/* Sends vote requests that can't be granted. If this server was removed, the receivers respond with Removed. */
void messages_ask_if_removed(struct messages *m);

/* Decodes a message into the arena, and checks all that can be checked without this node's log. NULL: it is invalid. A message of an
 * unknown kind is valid, and its kind_case is QUORUM__MESSAGE__KIND__NOT_SET. */
const Quorum__Message *message_decode(struct slice bytes, int32_t our_epoch, struct arena *a);
/* Adds copies of an append's entries to `out`. Returns false unless each is one intact batch that continues the one before. */
bool message_read_entries(const Quorum__Message *in, struct entries *out);

struct received {
    /* NULL if the message is invalid, of an unknown kind, for another server, or from an untrusted server */
    const Quorum__Message *message;
    struct raft_message raft; /* the message in the library's form, if the core handles this kind */
    struct entries entries;   /* of an append */
    struct arena arena;
};
/* Checks the bytes, so that the core sees only valid messages. Returns false if they are invalid. Drop `out` in either case. */
bool messages_receive(struct messages *m, int32_t node, struct slice bytes, struct received *out);
void received_drop(struct received *r);
