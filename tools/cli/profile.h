/* A *profile* is a --command-config file that has a name and the setting bootstrap.servers:
 * ~/.config/weir/profiles/NAME.properties. --profile NAME or the variable WEIR_PROFILE chooses one.
 *
 * Loop:   the main thread.
 * Memory: from t->arena.
 * Always: --bootstrap-server never gets the login of a profile, which is meant for another cluster.
 *         Under the name of one of Kafka's scripts, WEIR_PROFILE chooses no profile. */
#pragma once
#include "tools/cli/tool.h"

/* tool_exec() passes the default of --bootstrap-server to weir-console in this argument, before all flags. */
#define DEFAULT_BROKERS_ARGUMENT "--default-brokers="

#define PROFILE_ENDING ".properties"

struct profile_names {
    VECTOR(const char *);
};

/* Returns the directory of the profiles, which needn't exist. Returns NULL after printing an error. */
const char *profile_directory(struct tool *t);
struct profile_names profile_list(struct tool *t); /* sorted */
/* Returns the path of a profile that exists. Returns NULL after printing an error. */
const char *profile_find(struct tool *t, const char *name);
/* Reads a profile's settings, and warns if other users of this machine can read or change its file. Returns
 * false after printing an error. */
bool profile_read(struct tool *t, const char *path, struct properties *out);
/* Returns the profile that WEIR_PROFILE names, or NULL. */
const char *profile_of_environment(const struct tool *t);

/* Gives --bootstrap-server and --command-config the values of the chosen profile. Without a profile, their
 * defaults come from WEIR_BOOTSTRAP_SERVERS and WEIR_COMMAND_CONFIG. `has_address` says that the command's
 * arguments have an address that is no flag. Returns false after printing an error. */
bool profile_choose_cluster(struct tool *t, bool has_address);

/* Returns true for the names, Java's and librdkafka's, of the client setting that has the cluster's address. */
static inline bool is_brokers_setting(const char *name)
{
    return strcmp(name, "bootstrap.servers") == 0 || strcmp(name, "metadata.broker.list") == 0;
}
