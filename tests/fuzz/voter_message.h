/* Makes the messages of proto/quorum.proto that the fake voter of fuzz_requests.c sends, with usual and odd values as in valid.h. */
#pragma once
#include "quorum/message_kinds.h"
#include "valid.h"

static int32_t make_int32(struct maker *m, int32_t min, int32_t max)
{
    return (int32_t)number_or_odd(m, 32, between(m, min, max));
}

static int64_t make_index(struct maker *m)
{
    return number_or_odd(m, 64, between(m, 0, 30));
}

static struct slice make_voter_message(struct maker *m)
{
    const struct slice batch = one_in(m, 4) ? make_batch(m) : SLICE_NULL;
    ProtobufCBinaryData entry = {batch.len, batch.p};
    const int64_t index = make_index(m), other_index = make_index(m);
    const int64_t number = number_or_odd(m, 64, between(m, 0, 1));
    const int32_t epoch = make_int32(m, 1, 4);
    const bool flag = one_in(m, 2), other_flag = one_in(m, 2);
    const Quorum__Message kinds[] = {
        MESSAGE_APPEND(.previous_index = index, .previous_epoch = epoch, .commit_index = other_index,
                       .round = number, .n_entries = batch.len > 0, .entries = &entry),
        MESSAGE_APPEND_RESULT(.last_index = index, .rejected_index = flag ? other_index : 0, .round = number,
                              .on_reserve = other_flag),
        MESSAGE_VOTE(.last_index = index, .last_epoch = epoch, .pre_vote = flag,
                     .disrupt_leader = other_flag),
        MESSAGE_VOTE_RESULT(.granted = flag, .pre_vote = other_flag),
        MESSAGE_INSTALL_SNAPSHOT(.last_index = index, .last_epoch = epoch, .end_offset = other_index),
        MESSAGE_TIMEOUT_NOW(.last_index = index, .last_epoch = epoch),
        MESSAGE_TAKEOVER_STATUS(.end_offset = index, .last_epoch = epoch, .leads = flag,
                                .blocked = other_flag, .snapshot_source = 1, .snapshot_offset = other_index,
                                .snapshot_position = number),
        MESSAGE_TAKEOVER_LOG(.end_offset = index, .last_epoch = epoch, .batches = entry,
                             .diverging_offset = other_index),
        MESSAGE_TAKEOVER_SNAPSHOT(.end_offset = index, .last_epoch = epoch, .position = number,
                                  .size = (int64_t)batch.len, .piece = entry, .ends_takeover = flag),
        MESSAGE_REMOVED(.voters_index = index),
        MESSAGE_EMPTY_DISK(.wants_response = flag)};
    Quorum__Message message = kinds[between(m, 0, COUNT(kinds) - 1)];
    struct bytes b;

    message.epoch = make_int32(m, 1, 4);
    message.sender = make_int32(m, FAKE_VOTER + 1, FAKE_VOTER + 1); /* server ids */
    message.receiver = make_int32(m, 2, 2);
    bytes_init(&b, m->arena->heap);
    protobuf_encode(&message.base, &b);
    return finish(m, &b);
}
