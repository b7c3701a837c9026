// The linters read a header only through a source that includes it.
#include "precompiled_json.hpp"
