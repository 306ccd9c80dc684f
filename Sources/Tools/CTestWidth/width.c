// Limits the test program to one running test per processor, unless the environment sets another limit.
//
// By default Swift Testing starts all tests at once. A test that awaits then resumes only after thousands of others have
// had their turn, when the product's timeouts have long passed. Package.swift has no setting for this.

#define _GNU_SOURCE
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

__attribute__((constructor)) static void limit_parallel_tests(void) {
    cpu_set_t processors;
    char width[16];
    snprintf(width, sizeof width, "%d", sched_getaffinity(0, sizeof processors, &processors) ? 1 : CPU_COUNT(&processors));
    setenv("SWT_EXPERIMENTAL_MAXIMUM_PARALLELIZATION_WIDTH", width, 0);
}
