/* Who pays for a group, a transactional id or the state of a share partition (base/fairness/account.h).
 *
 * Format: a record names the owner in a header with the key "user", whose value is the user's name. Another format would get another key.
 *         Kafka ignores headers, and compaction keeps them. Every record that can outlive the others of its item has the
 *         header, so no deletion hides the owner. Tombstones have none, and no record has one while nobody logs in.
 * Always: 1. an item belongs to the user that its last record with a header names, or else to the common account
 *         2. a user who writes to an item takes it over. So nobody grows at another's cost, and items without an owner get one
 *         3. but a super user takes nothing from another user: an admin's repair doesn't relieve the owner */
#pragma once
#include "base/fairness/account.h"
#include "broker/services/step/step.h"

/* The owner of an item after a write of `user`. owner == NULL: the item is new. user == NULL: the coordinator itself writes. */
struct account *owner_after_write(struct account *owner, struct account *user);
struct slice owner_name(const struct account *owner); /* as records have it; null: none. NULL is fine */
/* Returns a reference to the owner of an item after a record that names `name`. owner == NULL: the item is new. */
struct account *owner_after_record(struct accounts *all, struct account *owner, struct slice name);

void step_name_owner(struct step_effects *fx, struct slice name); /* in the last record; null: none */
/* These return null if the record names no owner. */
struct slice owner_of_step_record(const struct batch_record *r);
struct slice owner_of_log_record(const struct record *r);

/* The list of all groups or transactional ids is one response, whose size both brokers and clients limit. So room in it is divided among
 * users as memory is. An item's texts are copied, and then encoded. */
static inline size_t listed_bytes(size_t texts)
{
    enum { ELEMENT_BYTES = 160 };

    return 2 * texts + ELEMENT_BYTES;
}
/* True if `user` may add an item to that list. request_max: the memory of one request; 0: no limit. */
bool list_has_room(const struct accounts *all, const struct account *user, enum account_kind list,
                   size_t bytes, size_t request_max);
