// Only libmoldau_client.so has this file. The product's own programs link the archives instead.

#include "client/default_log.hpp"

namespace {

[[gnu::constructor]] void set_library_defaults() {
  moldau::client::enable_default_log();
}

}  // namespace
