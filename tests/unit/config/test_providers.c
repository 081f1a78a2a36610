#include "tests/unit/config/config_world.h"

#define KAFKAS "org.apache.kafka.common.config.provider."
#define PROVIDERS                                                                                            \
    "config.providers=e, f, d,vault\n"                                                                       \
    "config.providers.e.class=" KAFKAS "EnvVarConfigProvider\n"                                              \
    "config.providers.e.param.allowlist.pattern=RA.*\n"                                                      \
    "config.providers.f.class=" KAFKAS "FileConfigProvider\n"                                                \
    "config.providers.f.param.allowed.paths=/opt, /run/\n"                                                   \
    "config.providers.d.class=" KAFKAS "DirectoryConfigProvider\n"                                           \
    "config.providers.d.param.allowed.paths=/run\n"                                                          \
    "config.providers.vault.class=com.example.Vault\n"

static void world_with_secrets(struct small_world *w)
{
    small_world_init(w);
    w->env[0][0] = "RACK";
    w->env[0][1] = "r1";
    w->env[1][0] = "OTHER_RACK";
    w->env[1][1] = "geheim";
    w->files[1][0] = "/run/secrets";
    w->files[1][1] = "x=1\nrack = r2\n";
    w->files[2][0] = "/run/rack.id";
    w->files[2][1] = "r3\n";
    w->files[3][0] = "/runner/rack.id";
    w->files[3][1] = "geheim";
}

static const struct {
    const char *text, *value, *error;
} references[] = {
    {"a-${env:RACK}-$b-${file:/run/secrets:x}", "a-r1-$b-1", NULL},
    {"${e:RACK}${f:/run/secrets:rack}${d:/run:rack.id}", "r1r2r3", NULL},
    {"${nobody:RACK}${RACK}${e:RACK", "${nobody:RACK}${RACK}${e:RACK", NULL},
    {"${env:NOPE}", NULL, "the environment has no NOPE"},
    {"${e:OTHER_RACK}", NULL, "doesn't match the provider's allowlist.pattern"},
    {"${f:/run/secrets:y}", NULL, "/run/secrets has no key y"},
    {"${f:rack}", NULL, "${PROVIDER:PATH:KEY}"},
    {"${d:/run:none}", NULL, "/run/none can't be read"},
    {"${d:/runner:rack.id}", NULL, "isn't within the provider's allowed.paths"},
    {"${d:/run/../runner:rack.id}", NULL, "isn't within the provider's allowed.paths"},
    {"${d:/run:../runner/rack.id}", NULL, "isn't within the provider's allowed.paths"},
    {"${d:run:rack.id}", NULL, "isn't within the provider's allowed.paths"},
    {"${vault:a:b}", NULL, "config.providers.vault.class must be"},
};

/* Kafka's three providers work under any name, within the limits of their parameters. They may be defined after their use. */
TEST_EACH(providers, a_reference_is_resolved_or_stops_the_start, references)
{
    struct small_world w;
    const struct config *c;
    char file[1024];

    world_with_secrets(&w);
    snprintf(file, sizeof(file), "broker.rack=%s\n" PROVIDERS, row->text);
    c = small_load(&w, file);
    CHECK_EQ(c != NULL, row->value != NULL);
    if (c)
        CHECK_STR(config_str(c, C_broker_rack), row->value);
    else
        CHECK(text_contains(&w.why, row->error));
    heap_drop(w.heap);
}

/* A provider that weir doesn't have gets a warning. */
TEST(providers, settings_without_effect_warn)
{
    struct small_world w;

    small_config(&w, PROVIDERS "plugin.key=${vault:a:b}\n");
    CHECK(text_contains(&w.warned, "config.providers.vault.class has no effect"));
    heap_drop(w.heap);
}

/* A message shows the reference, never what the provider has read. */
TEST(providers, messages_hide_what_was_read)
{
    struct small_world w;

    world_with_secrets(&w);
    CHECK(!small_load(&w, "num.partitions=${env:OTHER_RACK}\nmetric.reporters=${env:OTHER_RACK}\n"));
    CHECK(text_contains(&w.why, "num.partitions=${env:OTHER_RACK}: it must be a whole number"));
    CHECK(!text_contains(&w.why, "geheim") && w.warned.len > 0 && !text_contains(&w.warned, "geheim"));
    heap_drop(w.heap);
}

/* A client can't set a value with a reference. One that is in the metadata already is neither resolved nor taken as text. */
TEST(providers, a_dynamic_value_cannot_use_a_provider)
{
    const struct config_entry own = {SLICE("ssl.keystore.location"), SLICE("${env:OTHER_RACK}")};
    struct small_world w;
    const struct config *c;
    char why[512];

    world_with_secrets(&w);
    c = small_load(&w, "ssl.keystore.location=/a\n");
    CHECK_EQ(config_check(c, CONFIG_BROKER, SLICE("1"), own.name, own.value, why, sizeof(why)),
             E_INVALID_REQUEST);
    CHECK(strstr(why, "work only in the settings file"));
    CHECK_EQ(
        config_check(c, CONFIG_BROKER, SLICE("1"), SLICE("config.providers"), SLICE("env"), why, sizeof(why)),
        E_INVALID_REQUEST);
    CHECK_STR(config_str(config_with_dynamic(c, NULL, 0, &own, 1), C_ssl_keystore_location), "/a");
    heap_drop(w.heap);
}
