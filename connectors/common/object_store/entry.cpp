#include "stores.hpp"

extern "C" __attribute__((visibility("default"))) void moldau_open_object_store(
    const moldau::object_store::options& chosen, moldau::result<std::unique_ptr<moldau::object_store::client>>& out) {
  using namespace moldau::object_store;
  if (chosen.url.starts_with("s3://")) {
    out = open_bucket(chosen);
  } else if (chosen.url.empty() || (chosen.url.contains(":/") && !chosen.url.starts_with("file:///"))) {
    out = moldau::fail(moldau::errc::invalid_config,
                       "an object store is s3://bucket/prefix, file:///folder or a folder's path. The address of a "
                       "server other than Amazon's goes into " +
                           chosen.settings_prefix + "store.url");
  } else {
    out = open_folder(chosen);
  }
}
