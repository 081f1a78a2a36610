/* The MD5 hash, for features in which a user asks for MD5 explicitly. It is kept out of crypto.h because MD5
 * isn't secure. Any thread may call it. */
#pragma once
#include "base/mem.h"

enum { MD5_LEN = 16 };
/* Writes the MD5 hash of `in` to `to`. Returns false if the system's crypto policy forbids MD5. */
bool md5_make(struct slice in, uint8_t to[MD5_LEN]);
