/* Apache Kafka as the program of a lab's node. It needs only Java and Kafka's jars, not Kafka's scripts. */
#include "base/containers/vector.h"
#include "base/whole_file.h"
#include "log/dir/dir.h"
#include "tools/lab/lab.h"
#include <stdio.h>
#include <stdlib.h>

#define LOG_SETTINGS "log4j.properties" /* Kafka 3.9 logs nothing without this file */

struct server_jars {
    int n, major, minor;
};

/* Looks for a name such as kafka_2.13-4.1.0.jar, which has the version of Scala and then that of Kafka. */
static void count_server_jar(void *arg, const char *name, bool is_dir)
{
    struct server_jars *found = arg;

    found->n += sscanf(name, "kafka_2.%*2d-%3d.%3d.", &found->major, &found->minor) == 2;
}

const char *lab_find_kafka(struct tool *t, const char *path)
{
    const char *dir = lab_resolve_program(t, path);
    struct server_jars found = {0};

    if (!dir)
        return NULL;
    enum err err = dir_list(t->io, dir, count_server_jar, &found);
    if (!err && found.n == 0) {
        dir = arena_printf(&t->arena, "%s/libs", dir);
        err = dir_list(t->io, dir, count_server_jar, &found);
    }
    if (err || found.n == 0)
        tool_usage(t,
                   "%s has no kafka_2.13-VERSION.jar: --kafka needs an unpacked release of Apache Kafka, or "
                   "its folder libs",
                   path);
    else if (found.major < 3 || (found.major == 3 && found.minor < 9))
        tool_usage(t, "%s has Kafka %d.%d; weir's nodes work with Kafka from 3.9 on", path, found.major,
                   found.minor);
    return t->ended ? NULL : dir;
}

/* The options keep the JVM small and its start short, because a lab has several JVMs on one machine. */
char *const *lab_kafka_command(struct lab *lab, const struct lab_node *n, const char *const *words)
{
    struct arena *a = &lab->t->arena;
    const char *home = getenv("JAVA_HOME");
    const char *java[] = {home && *home ? arena_printf(a, "%s/bin/java", home) : "java",
                          "-Xmx512m",
                          "-XX:+UseSerialGC",
                          "-XX:TieredStopAtLevel=1",
                          "-Dlog4j2.level=INFO",
                          arena_printf(a, "-Dlog4j.configuration=file:%s/" LOG_SETTINGS, n->dir),
                          "-cp",
                          arena_printf(a, "%s/*", n->kafka)};
    VECTOR(char *) argv = {0};
    enum err err = whole_file_swap(lab->t->io, n->dir, LOG_SETTINGS,
                                   SLICE("log4j.rootLogger=INFO, out\n"
                                         "log4j.appender.out=org.apache.log4j.ConsoleAppender\n"
                                         "log4j.appender.out.layout=org.apache.log4j.PatternLayout\n"
                                         "log4j.appender.out.layout.ConversionPattern=%d %p %m%n\n"));

    if (err) {
        tool_fail(lab->t, "%s/" LOG_SETTINGS " can't be written: %s", n->dir, err_text(err));
        return NULL;
    }
    for (size_t i = 0; i < sizeof(java) / sizeof(java[0]); i++)
        *vector_add(a, &argv) = (char *)java[i];
    do
        *vector_add(a, &argv) = (char *)*words;
    while (*words++);
    return argv.v;
}
