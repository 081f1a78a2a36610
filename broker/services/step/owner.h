/* Decides which user owns an "item": a group, a transactional id, or the state of a share partition. The
 * item's memory counts in its owner's account (base/fairness/account.h), so that one user can't fill a
 * coordinator's memory.
 *
 * Format: a record names the owner in a header with the key "user", whose value is the user's name. Another
 *         format would get another key. Kafka ignores headers, and compaction keeps them. Every record that
 *         can outlive the other records of its item has the header, so no deletion hides the owner.
 *         Tombstones have no such header, and neither has any record of a cluster without logins.
 * Always: 1. an item belongs to the user that its last record with a header names, or else to the common
 *            account
 *         2. a user who writes to an item becomes its owner. So nobody enlarges an item at another user's
 *            cost, and items without an owner get one
 *         3. but a super user takes no item from another user: after an admin's repair, the item still counts
 *            for its owner */
#pragma once
#include "base/fairness/account.h"
#include "broker/services/step/step.h"

/* Returns who owns an item, such as a group, after `user` has written to it. `owner` is the owner so far, or
 * NULL for a new item. `user` is NULL if the coordinator itself writes. */
struct account *owner_after_write(struct account *owner, struct account *user);
/* Returns the owner's name as it is stored in records, or null if records name no owner. `owner` may be
 * NULL. */
struct slice owner_name(const struct account *owner);
/* Returns a reference to the account that owns an item after a record that names the owner `name`. `owner` is
 * the owner so far, or NULL for a new item. */
struct account *owner_after_record(struct accounts *all, struct account *owner, struct slice name);

/* Puts the owner's name into a header of the last record in fx->records. A null name adds no header. */
void step_name_owner(struct step_effects *fx, struct slice name);
/* owner_of_step_record() and owner_of_log_record() return the name of the user whom a record's headers name
 * as the owner, or null if the record names no owner. */
struct slice owner_of_step_record(const struct batch_record *r);
struct slice owner_of_log_record(const struct record *r);

/* Returns the memory that one group or transactional id takes in a ListGroups or ListTransactions response.
 * `texts` is the length of the item's strings, which count twice, because they are copied and then encoded.
 * The whole list is one response, whose size both brokers and clients limit. So room in the list is divided
 * among users, as memory is. */
static inline size_t listed_bytes(size_t texts)
{
    enum { ELEMENT_BYTES = 160 };

    return 2 * texts + ELEMENT_BYTES;
}
/* Returns true if `user` may add an item of `bytes` (see listed_bytes()) to the list of all groups or
 * transactional ids, which must fit into one response. request_max is the memory limit of one request, or 0
 * for no limit. */
bool list_has_room(const struct accounts *all, const struct account *user, enum account_kind list,
                   size_t bytes, size_t request_max);
/* Returns true if the owner could double its memory for groups, or add a quarter of the limit `max`. Only
 * then is the owner's state for a deleted topic kept, so that this state causes no refusals. `used` is the
 * memory of all users' groups. */
bool owner_has_spare_memory(const struct account *owner, size_t used, size_t max);
