#include "metadata/acl.h"
#include "tests/check.h"

static const int32_t THREE[] = {1, 2, 3};
static const struct uuid DIRS[] = {{{1}}, {{2}}, {{3}}};

/* A record and its expected encoding. Changing these bytes changes the format on disk. */
struct golden {
    struct meta_record r;
    const char *hex;
};
static const struct golden GOLDEN[] = {
    {{.type = RECORD_CLEAR_ELR, .clear_elr = {.topic_name = {(uint8_t *)"t", 1}}}, "011c00027400"},
    {{.type = RECORD_REGISTER_CONTROLLER,
      .register_controller =
          {.id = 3,
           .incarnation = {{9}},
           .endpoints = &(const struct endpoint){.name = {(uint8_t *)"C", 1},
                                                 .host = {(uint8_t *)"h", 1},
                                                 .port = 9093},
           .n_endpoints = 1,
           .features = &(const struct feature_range){.name = {(uint8_t *)"f", 1}, .min = 1, .max = 2},
           .n_features = 1}},
     "011b000000000309000000000000000000000000000000000202430268238500"
     "0000020266000100020000"},
    {{.type = RECORD_TOPIC, .topic = {.name = {(uint8_t *)"abc", 3}, .topic_id = {{9}}}},
     "010200046162630900000000000000000000000000000000"},
    {{.type = RECORD_TOPIC,
      .topic = {.name = {(uint8_t *)"abc", 3}, .topic_id = {{9}}, .owner = {(uint8_t *)"u", 1}}},
     "010200046162630900000000000000000000000000000001"
     "80e001020275"},
    {{.type = RECORD_CONFIG,
      .config = {.resource_type = 2,
                 .resource_name = {(uint8_t *)"t", 1},
                 .name = {(uint8_t *)"n", 1},
                 .value = {(uint8_t *)"v", 1},
                 .owner = {(uint8_t *)"u", 1}}},
     "010400020274026e02760180e001020275"},
    {{.type = RECORD_PARTITION,
      .partition = {.topic = {{9}}, .replicas = {THREE, 1}, .leader = 1, .owner = {(uint8_t *)"u", 1}}},
     "0103000000000009000000000000000000000000000000"
     "0200000001010101000000010000000000000000"
     "0181e001020275"},
    {{.type = RECORD_REMOVE_TOPIC, .remove_topic = {.topic_id = {{9}}}},
     "0109000900000000000000000000000000000000"},
    {{.type = RECORD_SCRAM,
      .scram = {.name = {(uint8_t *)"f", 1},
                .mechanism = SCRAM_SHA_256,
                .iterations = 4096,
                .salt = {(uint8_t *)"s", 1},
                .stored_key = {(uint8_t *)"k", 1},
                .server_key = {(uint8_t *)"v", 1}}},
     "010b00026601027302"
     "6b02760000100000"},
    {{.type = RECORD_REMOVE_SCRAM, .remove_scram = {.name = {(uint8_t *)"f", 1}, .mechanism = SCRAM_SHA_512}},
     "01160002660200"},
    {{.type = RECORD_TOKEN,
      .token = {.owner = {(uint8_t *)"o", 1},
                .requester = {(uint8_t *)"q", 1},
                .renewers = {&(struct slice){(uint8_t *)"r", 1}, 1},
                .issue_timestamp = 1,
                .max_timestamp = 3,
                .expiration_timestamp = 2,
                .token_id = {(uint8_t *)"t", 1}}},
     "010a00026f0271020272000000000000000100000000000000030000000000000002027400"},
    {{.type = RECORD_REMOVE_TOKEN, .remove_token = {.token_id = {(uint8_t *)"t", 1}}}, "011a00027400"},
    {{.type = RECORD_TIER,
      .tier = {.topic_id = {{9}},
               .partition_id = 1,
               .start = 2,
               .end = 3,
               .catalog = {(uint8_t *)"c", 1},
               .bytes = 4,
               .last_epoch = 5,
               .max_timestamp = 6,
               .oldest_end = 7,
               .oldest_bytes = 8,
               .oldest_timestamp = 9}},
     "0180e00100090000000000000000000000000000000000000100000000000000020000000000000003"
     "0263000000000000000400000005"
     "00000000000000060000000000000007000000000000000800000000000000090000"},
    {{.type = RECORD_REMOVE_TIER, .remove_tier = {.topic_id = {{9}}, .partition_id = 1}},
     "0181e00100090000000000000000000000000000000000000100"},
    {{.type = RECORD_FEATURE, .feature = {.name = {(uint8_t *)"f", 1}, .feature_level = 30}},
     "010c000266001e00"},
    {{.type = RECORD_PRODUCER_IDS,
      .producer_ids = {.broker_id = 1, .broker_epoch = 5, .next_producer_id = 1000}},
     "010f0000000001000000000000000500000000000003e800"},
    {{.type = RECORD_CONFIG,
      .config = {.resource_type = 2,
                 .resource_name = {(uint8_t *)"t", 1},
                 .name = {(uint8_t *)"n", 1},
                 .value = {(uint8_t *)"v", 1}}},
     "010400020274026e027600"},
    {{.type = RECORD_CONFIG,
      .config = {.resource_type = 2, .resource_name = {(uint8_t *)"t", 1}, .name = {(uint8_t *)"n", 1}}},
     "010400020274026e0000"},
    {{.type = RECORD_ACL,
      .acl = {.id = {{9}},
              .resource_type = RES_TOPIC,
              .resource_name = {(uint8_t *)"t", 1},
              .pattern_type = ACL_LITERAL,
              .principal = {(uint8_t *)"User:a", 6},
              .host = {(uint8_t *)"*", 1},
              .operation = OP_READ,
              .permission_type = ACL_ALLOW}},
     "011200090000000000000000000000000000000202740307557365723a6102"
     "2a030300"},
    {{.type = RECORD_REMOVE_ACL, .remove_acl = {.id = {{9}}}}, "0113000900000000000000000000000000000000"},
    {{.type = RECORD_QUOTA,
      .quota = {.of = {[QUOTA_USER] = {.how = QUOTA_NAMED, .name = {(uint8_t *)"a", 1}},
                       [QUOTA_CLIENT] = {.how = QUOTA_DEFAULT}},
                .name = {(uint8_t *)"k", 1},
                .value = 1}},
     "010e000305757365720261000a636c69656e742d69640000026b3ff000000000"
     "00000000"},
    {{.type = RECORD_PARTITION,
      .partition = {.topic = {{9}},
                    .index = 4,
                    .leader = 1,
                    .leader_epoch = 2,
                    .partition_epoch = 3,
                    .replicas = {THREE, 3},
                    .isr = {THREE, 2},
                    .dirs = {DIRS, 3}}},
     "0103010000000409000000000000000000000000000000040000000100000002"
     "0000000303000000010000000201010000000100000002000000030401000000"
     "0000000000000000000000000200000000000000000000000000000003000000"
     "00000000000000000000000000"},
    {{.type = RECORD_PARTITION_CHANGE,
      .partition_change = {.topic = {{9}},
                           .index = 4,
                           .leader = LEADER_SAME,
                           .recovering = -1,
                           .replicas = {.n = -1},
                           .isr = {THREE, 1},
                           .removing = {.n = -1},
                           .adding = {.n = -1},
                           .elr = {.n = 0},
                           .last_elr = {.n = -1},
                           .dirs = {.n = -1}}},
     "0105020000000409000000000000000000000000000000020005020000000106"
     "0101"},
    {{.type = RECORD_BROKER_CHANGE,
      .broker_change = {.id = 1, .epoch = 7, .fenced = -1, .dirs = {.n = -1}, .cordoned = {.n = -1}}},
     "011101000000010000000000000007010001ff"},
    {{.type = RECORD_UNREGISTER_BROKER, .unregister_broker = {.broker_id = 1, .broker_epoch = 7}},
     "01010000000001000000000000000700"},
    {{.type = RECORD_UNREGISTER_CONTROLLER, .unregister_controller = {.controller_id = 7}},
     "011d000000000700"},
    {{.type = RECORD_NO_OP}, "01140000"},
    {{.type = RECORD_NO_OP,
      .no_op = {.topic_id = {{[15] = 7}},
                .deleted_ms = 2,
                .deleted_by = {(uint8_t *)"u", 1},
                .records = {(uint8_t *)"r", 1},
                .undeleted_id = {{[15] = 8}},
                .end_offsets = {(int64_t[]){3}, 1}}},
     "01140006"
     "80e0011000000000000000000000000000000007"
     "81e001080000000000000002"
     "82e001020275"
     "83e001020272"
     "84e0011000000000000000000000000000000008"
     "85e00109020000000000000003"},
    {{.type = RECORD_BEGIN_TRANSACTION, .begin_transaction = {.name = {(uint8_t *)"n", 1}}},
     "011700010002026e"},
    {{.type = RECORD_END_TRANSACTION}, "01180000"},
    {{.type = RECORD_ABORT_TRANSACTION, .abort_transaction = {.reason = {(uint8_t *)"r", 1}}},
     "0119000100020272"},
};

static void check_hex(struct slice got, const char *want)
{
    char text[512];

    CHECK(2 * got.len < sizeof(text));
    text[0] = 0;
    for (size_t i = 0; i < got.len; i++)
        (void)snprintf(text + 2 * i, 3, "%02x", got.p[i]);
    CHECK_STR(text, want);
}

/* Each record encodes to its expected bytes, and these bytes decode to the same record. */
TEST_EACH(record, golden_bytes, GOLDEN)
{
    struct heap *h = heap_new(true);
    struct meta_record back;
    struct bytes b, again;
    struct arena a;

    arena_init(&a, h, SIZE_MAX);
    bytes_init(&b, h);
    bytes_init(&again, h);
    record_encode(&row->r, &b);
    check_hex(bytes_slice(&b), row->hex);
    CHECK_OK(record_decode(bytes_slice(&b), &a, &back));
    CHECK_EQ(back.type, row->r.type);
    record_encode(&back, &again);
    check_hex(bytes_slice(&again), row->hex);
    heap_drop(h);
}

/* Decoding random bytes always terminates and never reads out of bounds. */
TEST(record, random_bytes_are_refused_or_read)
{
    struct heap *h = heap_new(true);
    struct test_random r;
    struct arena a;

    arena_init(&a, h, 1 << 20);
    test_random_init(&r, 1);
    for (int i = 0; i < 20000; i++) {
        size_t len = test_random_below(&r, 60);
        uint8_t *p = heap_alloc(h, len + 1);
        struct meta_record out;

        for (size_t j = 0; j < len; j++)
            p[j] = (uint8_t)test_random_next(&r);
        if (len)
            p[0] = RECORD_FRAME;
        if (len > 1)
            p[1] = (uint8_t)test_random_below(&r, 29);
        if (record_decode(slice_of(p, len), &a, &out))
            CHECK(true);
        heap_free(h, p);
        arena_reset(&a);
    }
    heap_drop(h);
}
