/* Clients of the registry's REST API, which tell the judge all that they see. The scenario gives each a job at a time. */
#pragma once
#include "judge.h"
#include "tests/sim/clients/http_caller.h"

enum { REGISTRY_PORT = 8081, SUBJECTS_MAX = 1000, PURGED_SUBJECT = SUBJECTS_MAX - 1 };

struct schema_client;
typedef bool (*schema_job)(struct schema_client *c); /* it is repeated until it returns true */

struct schema_client {
    struct http_caller http;
    struct schema_judge *judge;
    const struct three *nodes;
    schema_job job; /* NULL: it is idle */
    int broker;
    struct arena arena;
    const struct doc *response;
    bool has_set_level[SUBJECTS_MAX];
    struct {
        int connection;
        int64_t began;
    } last_write;
    int last_id; /* that it has registered */
};

void schema_client_run(struct caller *caller); /* for caller_start() */

bool job_random_request(struct schema_client *c); /* never ends */
/* These stay with the client's broker. */
bool job_write_and_audit(struct schema_client *c);
bool job_read_last_id(struct schema_client *c);
bool job_delete_highest_id(struct schema_client *c); /* in PURGED_SUBJECT */
bool job_write_setting(struct schema_client *c);     /* never ends */
