/* Returns the memory that malloc has kept after free() to the kernel, every TRIM_MS milliseconds. */
#pragma once

enum { TRIM_MS = 10000 };
void trim_arena(void); /* Returns the free memory of the calling thread's malloc arena to the kernel. */
