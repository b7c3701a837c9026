#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"

/// The object store of tiered storage and of backups: S3 or a folder. Its code is in a library of its own
/// (connectors/common/object_store), so the program links no HTTP client. Both are built and shipped together.
namespace moldau::object_store {

/// All parts of an upload but the last have this size, as some stores demand.
inline constexpr std::uint64_t part_bytes = 8U << 20U;

enum class operation : std::uint8_t {
  /// Writes `body` as a whole, in the place of an earlier object.
  put,
  /// Reads exactly `size_bytes` from `position`, or the whole object if `size_bytes` is 0.
  get,
  /// A missing object is no error.
  remove,
  /// Returns one page of the keys that begin with `key`, which ends with a slash. `token` continues a listing.
  list,
  /// Returns the upload's id as `token`, which the next three take.
  begin_upload,
  /// `position` is a multiple of `part_bytes`. Returns the part's tag as `token`.
  upload_part,
  complete_upload,
  abort_upload,
  /// Returns the unfinished uploads whose keys begin with `key`, unless `list` shows them.
  list_uploads,
};

/// Keys are relative to the store's URL.
struct request {
  operation what = operation::get;
  std::string key;
  shared_bytes body = {};
  std::uint64_t position = 0;
  std::uint64_t size_bytes = 0;
  std::string token = {};
  std::vector<std::string> part_tags = {};
  /// A client or a replica waits for it, so it doesn't queue behind uploads.
  bool is_urgent = false;
  /// For a `get` with a size: takes the range in pieces as they arrive, instead of `response::body`. The position
  /// counts from the range's start, and a retry begins at 0 again. It runs on the client's thread, possibly after the
  /// sender has stopped waiting, so it must own its state.
  std::function<void(std::uint64_t position, bytes_view piece)> receive = {};
};

struct entry {
  std::string key;
  std::string upload_id = {};
};

struct response {
  shared_bytes body = {};
  std::string token = {};
  std::vector<entry> entries = {};
};

/// For one thread at a time. A missing object is `errc::not_found`. After another error, the request may have had its
/// effect. Transient failures have been retried a few times.
class client {
 public:
  virtual ~client() = default;
  [[nodiscard]] virtual result<response> send(const request& what) = 0;
};

struct options {
  /// s3://bucket/prefix, file:///folder, or a folder's path.
  std::string url;
  /// The S3 connector's connection settings, such as `store.url`.
  std::map<std::string, std::string, std::less<>> settings = {};
  /// Precedes the settings' names in messages.
  std::string settings_prefix = {};
  /// Without it, a missing folder is an error: it may be a mount that is missing.
  bool creates_folder = false;
  /// Polled on the client's thread; true ends its request.
  std::function<bool()> is_cancelled = [] { return false; };
  std::function<void(const std::string&)> warn = [](const std::string&) {};
};

/// Checks the options, and sends no request. Errors: `invalid_config`; the library can't be loaded.
[[nodiscard]] result<std::unique_ptr<client>> open(const options& chosen);

/// The library's only export.
using open_function = void(const options& chosen, result<std::unique_ptr<client>>& out);
inline constexpr const char* open_function_name = "moldau_open_object_store";

}  // namespace moldau::object_store
