/* Invariants of every row in the table of group types. */
#include "broker/services/group/membership.h"
#include "group_world.h"
#include "proto/schema/ListGroups.h"

/* No record type of __consumer_offsets is claimed by two group types (such as classic and consumer), and no group type claims the offset
 * commit records. */
TEST(group_types, each_record_type_belongs_to_one_group_type)
{
    uint64_t owned = RECORD_BIT(LEGACY_OFFSET_COMMIT_RECORD) | RECORD_BIT(OFFSET_COMMIT_RECORD);

    for (const struct group_type *const *type = group_types; *type; type++) {
        CHECK_EQ((*type)->records & owned, 0);
        owned |= (*type)->records;
        CHECK(!(*type)->membership || group_type_of_record((*type)->membership->member_record) == *type);
    }
}

/* Returns how often `word` remains in a one-word filter after groups_list_prepare(). */
static int words_kept(struct arena *a, const char *word)
{
    struct slice filter = SLICE(word);
    const struct ListGroupsRequest in = {.states_filter = {&filter, 1}, .types_filter = {&filter, 1}};
    const struct ListGroupsRequest *out = groups_list_prepare(&in, a);
    int kept = 0;

    CHECK(out->states_filter.n > 0 && out->types_filter.n > 0); /* an empty filter would choose all groups */
    for (int32_t i = 0; i < out->states_filter.n; i++)
        kept += slice_eq(out->states_filter.v[i], filter);
    return kept;
}

/* ListGroups can filter by the name and by each state of every group type. An unknown filter value matches no group. */
TEST(group_types, list_filters_know_all_names_and_states)
{
    struct group_world w;

    group_world_init(&w);
    for (const struct group_type *const *type = group_types; *type; type++) {
        CHECK(words_kept(&w.arena, (*type)->name) > 0);
        for (const char *const *state = (*type)->states; *state; state++)
            CHECK(words_kept(&w.arena, *state) > 0);
    }
    CHECK_EQ(words_kept(&w.arena, "Dead"), 0);
    group_world_drop(&w);
}
