// Part of glibc, but not of its Swift module.
#include <sys/fanotify.h>
