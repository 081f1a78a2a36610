/* MD5, for users who ask for it. It isn't in crypto.h because it protects nothing. Any thread. */
#pragma once
#include "base/mem.h"

enum { MD5_LEN = 16 };
bool md5_make(struct slice in, uint8_t to[MD5_LEN]); /* false: the system's policy forbids MD5 */
