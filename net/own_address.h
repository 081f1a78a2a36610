/* Tells this machine from others, by the kernel's routes. Any thread; nothing is sent. */
#pragma once
#include "base/io.h"

bool is_own_address(struct io *io, const struct addr *at);
