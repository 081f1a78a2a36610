/* Consumers of one topic in two groups, one for each protocol. They join, own partitions, commit increasing offsets, read them back, and
 * sometimes leave and rejoin.
 *
 * Checks, based on the responses:
 *   - within a generation or epoch, a partition has one owner
 *   - a committed offset is never lost and never decreases, not even by a commit that arrives late
 *   - a stable group survives the death of its coordinator without a rebalance (members_check_generations())
 * Loop: the loop of the clients (clients/clients.h), which create the topic. */
#pragma once
#include "tests/sim/clients/clients.h"

struct members;

struct members_tally {
    uint64_t commits, fetches, joined, left;
};

struct members *members_new(struct clients *c, const char *topic, int partitions);
void members_stop_leaving(struct members *ms, bool rest); /* true: members stop leaving their group */
/* True if all members have joined, every partition has an owner that commits successfully, and no group has changed for a while. */
bool members_settled(void *members);
void members_print_progress(const struct members *ms); /* prints each member's state to stderr */
int members_coordinator(const struct members *ms, int group);
void members_note_generations(struct members *ms);
void members_check_generations(const struct members *ms);
/* True if every member has had a response from its coordinator since members_note_generations(). */
bool members_all_got_response(void *members);
const struct members_tally *members_tally(const struct members *ms);
void members_drop(struct members *ms); /* after clients_drop() */
