// Swift reads the header as C, so it must compile as C too.
#include "CToml.h"
