/* Macros that build the protobuf messages between voters (proto/quorum.proto). There is one macro for each
 * kind of message, and its arguments set that kind's fields:
 *
 *     Quorum__Message m = MESSAGE_VOTE(.last_index = 7, .pre_vote = true);
 *
 * The message is a compound literal, so it is valid until the end of the enclosing block. */
#pragma once
#include "proto/protobuf.h"
#include "quorum.pb-c.h"

#define MESSAGE_APPEND(...)        MESSAGE_OF(APPEND, Append, append, __VA_ARGS__)
#define MESSAGE_APPEND_RESULT(...) MESSAGE_OF(APPEND_RESULT, AppendResult, append_result, __VA_ARGS__)
#define MESSAGE_VOTE(...)          MESSAGE_OF(VOTE, Vote, vote, __VA_ARGS__)
#define MESSAGE_VOTE_RESULT(...)   MESSAGE_OF(VOTE_RESULT, VoteResult, vote_result, __VA_ARGS__)
#define MESSAGE_INSTALL_SNAPSHOT(...)                                                                        \
    MESSAGE_OF(INSTALL_SNAPSHOT, InstallSnapshot, install_snapshot, __VA_ARGS__)
#define MESSAGE_TIMEOUT_NOW(...)     MESSAGE_OF(TIMEOUT_NOW, TimeoutNow, timeout_now, __VA_ARGS__)
#define MESSAGE_REMOVED(...)         MESSAGE_OF(REMOVED, Removed, removed, __VA_ARGS__)
#define MESSAGE_EMPTY_DISK(...)      MESSAGE_OF(EMPTY_DISK, EmptyDisk, empty_disk, __VA_ARGS__)
#define MESSAGE_TAKEOVER_STATUS(...) MESSAGE_OF(TAKEOVER_STATUS, TakeoverStatus, takeover_status, __VA_ARGS__)
#define MESSAGE_TAKEOVER_LOG(...)    MESSAGE_OF(TAKEOVER_LOG, TakeoverLog, takeover_log, __VA_ARGS__)
#define MESSAGE_TAKEOVER_SNAPSHOT(...)                                                                       \
    MESSAGE_OF(TAKEOVER_SNAPSHOT, TakeoverSnapshot, takeover_snapshot, __VA_ARGS__)

/* The macro takes the kind's name three times, because protobuf-c spells it in three ways: APPEND_RESULT,
 * AppendResult and append_result. */
#define MESSAGE_OF(KIND, Kind, kind, ...)                                                                    \
    ((Quorum__Message){                                                                                      \
        .base.descriptor = &quorum__message__descriptor,                                                     \
        .kind_case = QUORUM__MESSAGE__KIND_##KIND,                                                           \
        .kind = &(Quorum__##Kind){.base.descriptor = &quorum__##kind##__descriptor, __VA_ARGS__}})
