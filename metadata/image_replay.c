/* image_replay() applies a metadata record to a draft image. No other code changes an image. A record that
 * doesn't fit the image fails an ASSERT, so records from disk or network are checked first (image_check.h).
 * This file has the records that belong to none of the image's maps. The other records are in kinds/. */
#include "base/check.h"
#include "metadata/kinds/kinds.h"
#include <inttypes.h>

const char *refuse_producer_ids(const struct image *i, const struct meta_record *r, struct arena *a)
{
    const int64_t next = r->producer_ids.next_producer_id;

    if (next < i->next_producer_id)
        return arena_printf(a, "the next producer id goes back from %" PRId64 " to %" PRId64,
                            i->next_producer_id, next);
    return NULL;
}

void replay_producer_ids(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    ASSERT(r->producer_ids.next_producer_id >= i->next_producer_id);
    i->next_producer_id = r->producer_ids.next_producer_id;
}

const char *refuse_begin_transaction(const struct image *i, const struct meta_record *r, struct arena *a)
{
    return i->before ? "a transaction begins inside another" : NULL;
}

/* Keeps a sealed copy of the draft in i->before. Readers see that copy until the transaction ends, and an
 * abort returns to it. */
void replay_begin_transaction(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    ASSERT(!i->before);
    image_seal(i); /* only for a moment: image_draft() copies only a sealed image */
    struct image *before = image_draft(i, fl);

    i->sealed = false;
    image_seal(before);
    i->before = before;
}

const char *refuse_end_transaction(const struct image *i, const struct meta_record *r, struct arena *a)
{
    return i->before ? NULL : "a transaction ends that hasn't begun";
}

void replay_end_transaction(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    ASSERT(i->before);
    image_unref(i->before, fl);
    i->before = NULL;
}

const char *refuse_abort_transaction(const struct image *i, const struct meta_record *r, struct arena *a)
{
    return refuse_end_transaction(i, r, a);
}

void replay_abort_transaction(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    ASSERT(i->before);
    image_roll_back(i, i->before, fl);
    i->abort_end = i->offset + 2; /* i->offset is still that of the previous record */
}

void image_replay(struct image *draft, struct free_list *fl, const struct meta_record *r)
{
    ASSERT(!draft->sealed);
    switch (r->type) {
#define RECORD(NAME, name, message, number)                                                                  \
    case RECORD_##NAME:                                                                                      \
        replay_##name(draft, fl, r);                                                                         \
        return;
#include "metadata/record.def"
#undef RECORD
    }
    ASSERT(false);
}
