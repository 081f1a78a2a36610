/* Sends and receives the messages between voters: one byte for the version, then proto/schema/RaftMessage.msg, which says what each
 * kind of message means. A message may be dropped; the library and the timers repeat what is still needed. */
#pragma once
#include "proto_gen.h"
#include "quorum/delivery.h"
#include "quorum/message_kinds.h"
#include "quorum/peers.h"
#include "quorum/storage.h"

struct messages {
    const struct quorum_env *env;
    const struct core *core;
    const struct storage *storage;
    const struct delivery *delivery;
    struct peers *peers; /* hears of each message */
};

void messages_send(struct messages *m, const struct raft_message *message); /* an effect of the core */
/* Sends an append without entries after entry `at`, in addition to the library's heartbeats, to the voters that have entry `least`. */
void messages_send_heartbeats(struct messages *m, uint64_t at, uint64_t least);
/* asks: the node should say whether its disk is empty, too. */
void messages_say_disk_is_empty(struct messages *m, int32_t node, bool asks);
/* Asks for votes that nobody will give, to be told whether this server was removed. */
void messages_ask_if_removed(struct messages *m);

struct received {
    struct RaftMessage fields; /* kind 0: the message isn't for this server, or its sender isn't believed */
    struct raft_message raft;  /* the same for the core */
    struct entries entries;    /* of an append; the caller's to drop */
};
/* Checks the bytes, so that the core sees only valid messages. Returns false, with kind 0, if they are malformed. */
bool messages_receive(struct messages *m, int32_t node, struct slice bytes, struct received *out);
