#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/core/async.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/export.hpp"
#include "moldau/streams/query_types.hpp"
#include "moldau/streams/values.hpp"

/// Queries in bytes, below the typed readers of `moldau/streams/queries.hpp`; not for use by itself.
namespace moldau::streams::detail {

enum class reader_kind : std::uint8_t { key_value, window, session, versioned };

struct raw_query {
  std::string store;
  reader_kind kind = reader_kind::key_value;
  /// Record keys; both ends are inside.
  std::optional<std::string> from = {};
  std::optional<std::string> to = {};
  time_span times = {};
  /// One row at most: that of the key `from`, with the window start or as of the time `times.to_ms`.
  bool is_lookup = false;
  /// Default: all.
  std::optional<partition_id> partition = {};
  page_request paging = {};
  bool allow_stale = false;
  std::int64_t timeout_ms = 0;
  /// Of a key-value store: only keys that begin with `from`.
  bool is_prefix = false;
};

struct raw_row {
  std::string key = {};
  std::string value = {};
  std::int64_t timestamp_ms = -1;
  std::int64_t start_ms = 0;
  std::int64_t end_ms = 0;
  /// Only in the history of a versioned store.
  bool is_deletion = false;
};

using raw_page = page<raw_row>;
using raw_page_handler = std::move_only_function<void(result<raw_page>)>;
/// Takes the number of partitions.
using partition_chooser = std::function<partition_id(std::int32_t)>;

/// The queries of one application. Any thread; it may outlive the application.
class MOLDAU_API query_service {
 public:
  virtual ~query_service() = default;
  [[nodiscard]] virtual result<void> check_store(std::string_view store, reader_kind kind) const = 0;
  /// Without `choose`, by the default partitioner. A global store has the one partition 0.
  [[nodiscard]] virtual result<partition_id> partition_of(std::string_view store, bytes_view key,
                                                          const partition_chooser& choose) const = 0;
  /// Of one partition, or of all.
  [[nodiscard]] virtual result<std::vector<partition_hosts>> hosts_of(std::string_view store,
                                                                      std::optional<partition_id> only) const = 0;
  /// Calls `done` at once with a refusal, or later on the query thread. When the application is destroyed, `done` is
  /// dropped instead.
  virtual void submit(raw_query query, raw_page_handler done) = 0;

  template <typename T>
  [[nodiscard]] promise<T> make_promise() const {
    return promise<T>(nullptr, abandoned_, thread_);
  }

 protected:
  query_service(std::shared_ptr<moldau::detail::client_thread> thread, when_abandoned abandoned)
      : thread_(std::move(thread)), abandoned_(abandoned) {}

 private:
  std::shared_ptr<moldau::detail::client_thread> thread_;
  when_abandoned abandoned_;
};

/// Errors: the serde's; `errc::malformed` if it throws; `errc::invalid_argument` for a null key.
[[nodiscard]] MOLDAU_API result<std::string> write_query_key(const any_serde& with, const void* key);
/// Errors: the serde's; `errc::malformed` if it throws.
[[nodiscard]] MOLDAU_API result<void> read_stored_bytes(any_value& into, std::string_view bytes,
                                                        std::string_view store);

/// Turns the rows of one page into keys and values.
template <typename K, typename V>
class row_decoder {
 public:
  /// The arguments must outlive it.
  row_decoder(const any_serde& keys, const any_serde& values, std::string_view store)
      : key_(keys.make_value()), value_(values.make_value()), store_(store) {}

  [[nodiscard]] result<K> key_of(const raw_row& row) { return take<K>(*key_, row.key); }
  [[nodiscard]] result<V> value_of(const raw_row& row) { return take<V>(*value_, row.value); }

 private:
  template <typename T>
  result<T> take(any_value& room, std::string_view bytes) const {
    MOLDAU_TRY(read_stored_bytes(room, bytes, store_));
    return std::move(static_cast<streams::value_of<T>&>(room).value());
  }

  std::unique_ptr<any_value> key_;
  std::unique_ptr<any_value> value_;
  std::string_view store_;
};

}  // namespace moldau::streams::detail
