/* JAAS files, and which login module counts when the settings have one as well. */
#include "net/sasl/sasl.h"
#include "tests/check.h"
#include "tests/unit/broker/support/certificates.h"

#define PLAIN(user)         "a.PlainLoginModule required username=\"" user "\";"
#define SECTION(name, user) name " { " PLAIN(user) " };\n"

static const struct {
    const char *listener, *file;
    const char *settings[3];
    const char *expected; /* the user of PLAIN's module, or the error */
} logins[] = {
    {"IN", SECTION("KafkaClient", "client") SECTION("KafkaServer", "server"), {0}, "server"},
    {NULL, SECTION("KafkaClient", "client") SECTION("KafkaServer", "server"), {0}, "client"},
    {"IN", SECTION("in.KafkaServer", "own") SECTION("KafkaServer", "server"), {0}, "own"},
    {"IN", SECTION("KafkaServer", "server") SECTION("in.KafkaServer", "own"), {0}, "own"},
    {"OUT", SECTION("in.KafkaServer", "own") SECTION("KafkaServer", "server"), {0}, "server"},
    /* A listener's own section hides KafkaServer, also if it lacks the module. */
    {"IN", "in.KafkaServer { ScramLoginModule required; };" SECTION("KafkaServer", "server"), {0}, "none"},
    {"IN", SECTION("KafkaServer", "server"), {"PLAIN.sasl.jaas.config", PLAIN("set")}, "set"},
    {"IN", SECTION("KafkaServer", "server"), {"sasl.jaas.config", PLAIN("set")}, "server"},
    {"IN", SECTION("Client", "zookeeper"), {"sasl.jaas.config", PLAIN("set")}, "set"},
    {NULL, SECTION("KafkaClient", "client"), {"sasl.jaas.config", PLAIN("set")}, "set"},
    {NULL, NULL, {"sasl.jaas.config", PLAIN("set")}, "set"},

    {"IN",
     "KafkaServer{ScramLoginModule Required username=scram;" PLAIN("first") PLAIN("second") "};",
     {0},
     "first"},
    {"IN",
     "// " SECTION("KafkaServer", "old") "/*\n" SECTION("KafkaServer", "older") "*/" SECTION("KafkaServer",
                                                                                             "a//b/*c"),
     {0},
     "a//b/*c"},
    {"IN", "KafkaServer { PlainLoginModule required// c\r\n username=a username=b/* c */; };", {0}, "b"},
    {"IN", SECTION("KafkaServer", "${name}${/}\\t\\\\${"), {0}, "alice/\t\\${"},

    {"IN",
     SECTION("KafkaServer", "${other}"),
     {0},
     "f: the option username has a ${NAME}, but KAFKA_OPTS has no -DNAME=VALUE for it"},
    {"IN",
     SECTION("KafkaServer", "a") SECTION("KafkaServer", "b"),
     {0},
     "f:2: an earlier section has the same name"},
    {"IN",
     "KafkaServer {\nPlainLoginModule required a=b\n};",
     {0},
     "f:3: the semicolon at the end of a login module is missing"},
    {"IN",
     "KafkaServer {\n" PLAIN("a") "}",
     {0},
     "f:2: a semicolon must follow the } at the end of a section"},
    {"IN", "KafkaServer {\nPlainLoginModule required a=\"b;\n};", {0}, "f:2: a closing quote is missing"},
    {"IN", "KafkaServer {", {0}, "f:1: the } at the end of a section is missing"},
};

/* The login module is chosen in Kafka's order, and a mistake in the file is reported with its line. */
TEST_EACH(jaas_file, the_module_is_chosen_as_in_kafka, logins)
{
    struct security_settings settings = settings_list(row->settings);
    struct heap *h = heap_new(true);
    struct arena a;
    struct jaas module;
    char why[300];

    arena_init(&a, h, SIZE_MAX);
    settings.listener = row->listener;
    settings.jaas = (struct jaas_file){.path = "f", .text = row->file, .java_options = "-Dname=alice"};
    if (sasl_module_read(&settings, SASL_PLAIN, &a, &module, why, sizeof(why)))
        CHECK_STR(why, row->expected);
    else
        CHECK_STR(module.module ? jaas_option(&module, "username") : "none", row->expected);
    heap_drop(h);
}

static const struct {
    const char *options, *path;
} paths[] = {
    {" -Xmx1g\t-Djava.security.auth.login.config=/a -Db=c", "/a"},
    {"-Djava.security.auth.login.config=/a -Djava.security.auth.login.config=b", "b"},
    {"-Djava.security.auth.login.config==file:///a", "/a"},
    {"-Djava.security.auth.login.config.x=/a -Djava.security.auth.login.config", "none"},
    {NULL, "none"},
};

/* The file is found among Java's other options, in each form that Java accepts. */
TEST_EACH(jaas_file, kafka_opts_names_the_file, paths)
{
    struct heap *h = heap_new(true);
    struct arena a;
    const char *path;

    arena_init(&a, h, SIZE_MAX);
    path = jaas_file_path(row->options, &a);
    CHECK_STR(path ? path : "none", row->path);
    heap_drop(h);
}
