/* Sends and receives the Raft messages between voters, which proto/quorum.proto describes. Any message may be
 * dropped, because the raft library and the quorum's timers repeat what is still needed. */
#pragma once
#include "quorum/delivery.h"
#include "quorum/message_kinds.h"
#include "quorum/peers.h"
#include "quorum/storage.h"

enum {
    /* The most bytes of entries in one append message. A longer append of the raft library is split into
     * several messages. Each message and its response show that the other voter is alive, so a message should
     * pass a full link well within an election timeout: at 1 MB/s, this size takes 131 ms. */
    APPEND_BYTES_MAX = 1 << 17,
    APPEND_ENTRIES_MAX = 1024,
    MESSAGE_OVERHEAD_MAX = 256 << 10 /* a decoded message may take this much more memory than its bytes */
};

struct messages {
    const struct quorum_env *env;
    const struct core *core;
    const struct storage *storage;
    const struct delivery *delivery;
    struct peers *peers; /* each message updates what is known of its sender or receiver */
};

/* Encodes the message `out` with the sender's `epoch`, and sends it to `node`. The caller has already set the
 * Raft server ids of the sender and the receiver in `out`. Returns false if the message was dropped. */
bool message_send(const struct quorum_env *env, int32_t node, int32_t epoch, Quorum__Message out);
/* Sends one of the messages that a step of the Raft core has produced (core_effects.messages). */
void messages_send(struct messages *m, const struct raft_message *message);
/* Sends an extra Raft heartbeat to each other voter. The heartbeat is an append message without entries,
 * whose previous index is `at`. */
void messages_send_heartbeats(struct messages *m, uint64_t at);
/* Sends an extra Raft heartbeat to each voter that waits for the commit index (peers_awaits_commit()). */
void messages_send_commit(struct messages *m);
/* Tells `node` that this node's disk is empty, so that the fixed voters can agree to begin a new log
 * (initial_voters.h). With `wants_response`, `node` is asked to respond if its own disk is empty too. */
void messages_send_empty_disk(struct messages *m, int32_t node, bool wants_response);
/* Asks the voters whether this server was removed from the quorum. The question is a pre-vote request that
 * can't be granted. A voter that knows of the removal responds with a Removed message. */
void messages_ask_if_removed(struct messages *m);

/* Decodes a message into the arena, and checks everything that can be checked without this node's log.
 * Returns NULL if the message is invalid. A message of an unknown kind is valid, and its kind_case is
 * QUORUM__MESSAGE__KIND__NOT_SET. */
const Quorum__Message *message_decode(struct slice bytes, int32_t our_epoch, struct arena *a);
/* Adds copies of the entries of an append message to `out`. Returns false unless each entry is one intact
 * record batch that continues the previous entry. */
bool message_read_entries(const Quorum__Message *in, struct entries *out);

struct received {
    /* The decoded message. NULL if the message is to be ignored: it is invalid, has an unknown kind, is for
     * another server, or comes from a server whose messages this node doesn't accept (peers_is_trusted()). */
    const Quorum__Message *message;
    struct raft_message raft; /* the message in the raft library's form, if the Raft core handles this kind */
    struct entries entries;   /* the entries, if the message is an append */
    struct arena arena;
};
/* Decodes and checks a message from another node, so that the Raft core sees only valid messages. Returns
 * false if the bytes are invalid. Call received_drop() on `out` in either case. */
bool messages_receive(struct messages *m, int32_t node, struct slice bytes, struct received *out);
void received_drop(struct received *r);
