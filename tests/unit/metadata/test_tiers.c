/* AlterTier, and the settings of tiered topics. Broker 1 leads all partitions of the topic t. */
#include "metadata/kinds/tiers.h"
#include "proto/schema/AlterTier.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/UpdateFeatures.h"
#include "tests/unit/metadata/meta_world.h"

enum { LEADER = 1, OPERATOR = -1 };
typedef struct AlterTierRequest_Change change;

static enum err set_level(struct ctl_world *w, int16_t level)
{
    const void *in = BUILD_REQUEST(&w->arena, UpdateFeatures, .feature = FEATURE_WEIR, .level = level,
                                   .upgrade_type = level == WEIR_VERSION_TIERS ? 1 : 3);
    struct UpdateFeaturesResponse out = {0};

    ctl_world_call(w, decide_update_features, in, &out, 2);
    return err_of_wire(out.error_code);
}

/* Sets it for t, or for all brokers if it begins with "log.". Returns the refusal, or "". */
static const char *set(struct ctl_world *w, const char *name, const char *value)
{
    const bool is_default = strncmp(name, "log.", 4) == 0;
    const void *in =
        BUILD_REQUEST(&w->arena, IncrementalAlterConfigs, .type = is_default ? CONFIG_BROKER : CONFIG_TOPIC,
                      .resource = is_default ? "" : "t", .name = name, .value = value);
    struct IncrementalAlterConfigsResponse out = {0};

    ctl_world_call(w, decide_incremental_alter_configs, in, &out, 1);
    return out.responses.v->error_code ? arena_str(&w->arena, out.responses.v->error_message) : "";
}

static void start_untiered(struct ctl_world *w, int partitions)
{
    ctl_world_start(w);
    ctl_world_broker(w, LEADER, NULL);
    CHECK_EQ(ctl_world_topic(w, "t", partitions, 1)->error_code, 0);
}

static void start(struct ctl_world *w, int partitions)
{
    start_untiered(w, partitions);
    CHECK_OK(set_level(w, WEIR_VERSION_TIERS));
    CHECK_STR(set(w, SETTING_TIERED, " True"), "");
}

static struct uuid topic(struct ctl_world *w)
{
    return image_topic_by_name(ctl_image(w->c), SLICE("t"))->id;
}

static change swap(struct ctl_world *w, const char *old, const char *catalog, int64_t first, int64_t end)
{
    return (change){.topic_id = topic(w),
                    .old_catalog = SLICE(old),
                    .catalog = SLICE(catalog),
                    .start = first,
                    .end = end};
}

static struct AlterTierResponse request(struct ctl_world *w, struct AlterTierRequest in)
{
    struct AlterTierResponse out = {0};

    ctl_world_call(w, decide_alter_tier, &in, &out, 0);
    CHECK_EQ(out.results.n, in.changes.n);
    CHECK_EQ(out.metadata_offset, ctl_image(w->c)->offset);
    return out;
}

static enum err alter(struct ctl_world *w, int32_t broker, change c)
{
    return err_of_wire(
        request(w, (struct AlterTierRequest){.broker_id = broker, .changes = {&c, 1}}).results.v[0]);
}

static const char *tier(struct ctl_world *w)
{
    const struct image_tier *t = image_tier(ctl_image(w->c), topic(w), 0);

    return t ? arena_printf(&w->arena, "%d-%d%s", (int)t->start, (int)t->end,
                            arena_str(&w->arena, t->catalog))
             : "none";
}

/* Only the leader swaps the catalog, in its epoch, for the one that it was made from, and with no lower end. */
TEST(tiers, a_swap_is_fenced)
{
    struct ctl_world w;

    start(&w, 1);
    change other_epoch = swap(&w, "a", "b", 0, 20);
    other_epoch.leader_epoch = 1;
    CHECK_OK(alter(&w, LEADER, swap(&w, "", "a", 0, 10)));
    CHECK_EQ(alter(&w, 2, swap(&w, "a", "b", 0, 20)), E_FENCED_LEADER_EPOCH);
    CHECK_EQ(alter(&w, LEADER, other_epoch), E_FENCED_LEADER_EPOCH);
    CHECK_EQ(alter(&w, LEADER, swap(&w, "", "b", 0, 20)), E_INVALID_UPDATE_VERSION);
    CHECK_EQ(alter(&w, LEADER, swap(&w, "a", "b", 0, 9)), E_INVALID_REQUEST);
    CHECK_EQ(alter(&w, LEADER, swap(&w, "a", "b", 0, INT64_MAX)), E_INVALID_REQUEST);
    CHECK_STR(tier(&w), "0-10a");
    ctl_world_stop(&w);
}

/* An upload that began before a deletion, or arrives again after it, brings no record back. */
TEST(tiers, a_leader_never_lowers_the_start)
{
    struct ctl_world w;

    start(&w, 1);
    CHECK_OK(alter(&w, LEADER, swap(&w, "", "a", 0, 10)));
    CHECK_OK(alter(&w, LEADER, swap(&w, "", "", 5, 0)));
    CHECK_STR(tier(&w), "5-10a");
    for (int copies = 0; copies < 2; copies++)
        CHECK_OK(alter(&w, LEADER, swap(&w, "a", "b", 0, 20)));
    CHECK_STR(tier(&w), "5-20b");
    CHECK_OK(alter(&w, LEADER, swap(&w, "", "", 25, 0)));
    CHECK_OK(alter(&w, LEADER, swap(&w, "", "a", 0, 10)));
    CHECK_STR(tier(&w), "25-25");
    CHECK_OK(alter(&w, OPERATOR, swap(&w, "", "c", 3, 22)));
    CHECK_STR(tier(&w), "3-22c");
    ctl_world_stop(&w);
}

/* A request counts only until its deadline, and only for the controller whose clock that is. */
TEST(tiers, a_late_request_is_refused)
{
    struct ctl_world w;

    start(&w, 1);
    change c = swap(&w, "", "a", 0, 10);
    const struct AlterTierResponse time = request(&w, (struct AlterTierRequest){0});
    struct AlterTierRequest in = {.broker_id = LEADER,
                                  .deadline_ms = time.now_ms - 1,
                                  .controller_epoch = time.controller_epoch,
                                  .changes = {&c, 1}};
    CHECK_EQ(request(&w, in).results.v[0], err_wire(E_REQUEST_TIMED_OUT));
    in.deadline_ms += 1000;
    in.controller_epoch--;
    CHECK_EQ(request(&w, in).results.v[0], err_wire(E_REQUEST_TIMED_OUT));
    CHECK_STR(tier(&w), "none");
    in.controller_epoch++;
    CHECK_EQ(request(&w, in).results.v[0], 0);
    ctl_world_stop(&w);
}

/* A size that would overflow the sums of a topic's bytes doesn't get into the metadata. */
TEST(tiers, an_absurd_size_is_refused)
{
    struct ctl_world w;

    start(&w, 1);

    change c = swap(&w, "", "a", 0, 10);

    c.bytes = INT64_MAX;
    CHECK(alter(&w, LEADER, c) != E_OK);
    CHECK_STR(tier(&w), "none");
    ctl_world_stop(&w);
}

/* Of two swaps of one catalog in a request, one succeeds. */
TEST(tiers, a_partition_changes_once_in_a_request)
{
    struct ctl_world w;

    start(&w, 1);
    change both[] = {swap(&w, "", "a", 0, 10), swap(&w, "", "b", 0, 5)};
    CHECK(request(&w, (struct AlterTierRequest){.broker_id = LEADER, .changes = {both, 2}}).results.v[1] !=
          0);
    CHECK_STR(tier(&w), "0-10a");
    ctl_world_stop(&w);
}

/* Turning tiering off needs consent, removes all tiers, and voids the requests that are under way. */
TEST(tiers, turning_it_off_removes_the_tiers)
{
    enum { PARTITIONS = 1200 };
    struct ctl_world w;

    start(&w, PARTITIONS);
    const size_t memory = image_memory(ctl_image(w.c));
    change *all = arena_array(&w.arena, change, PARTITIONS);
    for (int i = 0; i < PARTITIONS; i++) {
        all[i] = swap(&w, "", "a", 0, 10);
        all[i].partition_id = i;
    }
    (void)request(&w, (struct AlterTierRequest){.broker_id = LEADER, .changes = {all, PARTITIONS}});
    CHECK(image_memory(ctl_image(w.c)) > memory + PARTITIONS * sizeof(struct image_tier));
    CHECK(strstr(set(&w, SETTING_TIERED, "false"), "remote.log.delete.on.disable=true"));
    CHECK(strstr(set(&w, SETTING_TIERED, NULL), "remote.log.delete.on.disable=true"));
    CHECK_STR(set(&w, "remote.log.delete.on.disable", "true"), "");
    CHECK_EQ(ctl_image(w.c)->tiers.count, PARTITIONS);
    CHECK_STR(set(&w, SETTING_TIERED, "false"), "");
    CHECK_EQ(ctl_image(w.c)->tiers.count, 0);
    CHECK_EQ(alter(&w, OPERATOR, all[0]), E_INVALID_CONFIG);
    CHECK_STR(set(&w, SETTING_TIERED, "true"), "");
    CHECK_EQ(alter(&w, LEADER, all[0]), E_FENCED_LEADER_EPOCH);
    ctl_world_stop(&w);
}

/* An operator who spells "true" in another way doesn't turn tiering off, so the tiered records stay. */
TEST(tiers, turning_it_on_again_keeps_the_tiers)
{
    struct ctl_world w;

    start(&w, 1);
    CHECK_OK(alter(&w, LEADER, swap(&w, "", "a", 0, 10)));
    CHECK_STR(set(&w, SETTING_TIERED, "true"), "");
    CHECK_STR(tier(&w), "0-10a");
    ctl_world_stop(&w);
}

/* Tiered topics exist only at weir.version 2, and the refusal says what raising it means. */
TEST(tiers, they_need_their_level)
{
    struct ctl_world w;

    start_untiered(&w, 1);
    const char *refusal = set(&w, SETTING_TIERED, "true");
    CHECK(strstr(refusal, "way back to Kafka") &&
          strstr(refusal, "features upgrade --feature weir.version=2"));
    CHECK_OK(set_level(&w, 2));
    CHECK_EQ(set_level(&w, 1), E_INVALID_UPDATE_VERSION);
    CHECK_STR(set(&w, SETTING_TIERED, "true"), "");
    ctl_world_stop(&w);
}

/* The brokers' default can't make a tiered topic a compacted one. */
TEST(tiers, no_default_compacts_them)
{
    struct ctl_world w;

    start(&w, 1);
    CHECK(strstr(set(&w, "log.cleanup.policy", "delete,compact"), "can't be compacted"));
    CHECK_STR(set(&w, "cleanup.policy", "delete"), "");
    CHECK_STR(set(&w, "log.cleanup.policy", "compact"), "");
    CHECK_STR(set(&w, "cleanup.policy", NULL), TIERED_POLICY_TEXT);
    ctl_world_stop(&w);
}

/* The offset of a response includes a change of the voters, as the other nodes' images do. */
TEST(tiers, the_offset_passes_control_batches)
{
    struct ctl_world w;

    start(&w, 1);
    const int64_t before = ctl_image(w.c)->offset;
    CHECK_EQ(request(&w, (struct AlterTierRequest){0}).metadata_offset, before);
    ctl_skip_control_batch(w.c, before + 2);
    CHECK(request(&w, (struct AlterTierRequest){0}).metadata_offset > before);
    ctl_world_stop(&w);
}

/* A first start changes no existing tier, and is marked as such until records are deleted. */
TEST(tiers, a_first_start_deletes_nothing)
{
    struct ctl_world w;

    start(&w, 1);
    change first = swap(&w, "", "", 5, 0);
    first.is_first_start = true;
    CHECK_OK(alter(&w, LEADER, first));
    CHECK_OK(alter(&w, LEADER, swap(&w, "", "a", 5, 10)));
    first.start = 7;
    CHECK_OK(alter(&w, LEADER, first));
    CHECK_STR(tier(&w), "5-10a");
    CHECK(image_tier(ctl_image(w.c), topic(&w), 0)->is_first_start);
    CHECK_OK(alter(&w, LEADER, swap(&w, "", "", 7, 0)));
    CHECK(!image_tier(ctl_image(w.c), topic(&w), 0)->is_first_start);
    ctl_world_stop(&w);
}
