/* A scenario creates nodes and clients, runs them under faults, and checks the results. scenarios.def lists the scenarios.
 * A scenario runs in a child process. A failed SIM_CHECK() or ASSERT() ends it, and main.c prints the command that repeats it. */
#pragma once
#include "sim.h"

#define SIM_CHECK(cond, ...) ((cond) ? (void)0 : sim_check_failed(__FILE__, __LINE__, #cond, __VA_ARGS__))
[[noreturn]] void sim_check_failed(const char *file, int line, const char *what, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

uint64_t sim_seed(const struct sim *s);

#define SCENARIO(name) void scenario_##name(struct sim *s);
#include "scenarios.def"
#undef SCENARIO
