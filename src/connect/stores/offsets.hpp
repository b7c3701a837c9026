#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

namespace moldau::connect {

/// A source's offset by its partition, both as JSON gives them back.
using source_offset = std::pair<value, value>;

/// What is known of sources' offsets, by the keys and values that Kafka Connect stores. Any thread.
///
/// A key is found whatever order its fields came in, and written again as it was found: a Java worker looks its bytes
/// up as they are.
class offset_table {
 public:
  /// From a file or topic; no value forgets it. What isn't an offset's key is kept for the file, and not looked at.
  void load(std::string key, std::optional<std::string> bytes);
  /// Null if there is none.
  [[nodiscard]] value find(std::string_view connector, const value& partition) const;
  [[nodiscard]] std::vector<source_offset> all_of(std::string_view connector) const;

  struct entry {
    std::string key;
    /// Nothing: forgotten.
    std::optional<std::string> bytes;
  };
  /// What has to be written for these offsets; null ones are forgotten.
  [[nodiscard]] std::vector<entry> to_write(std::string_view connector,
                                            const std::vector<source_offset>& offsets) const;
  [[nodiscard]] std::vector<entry> everything() const;

 private:
  /// Parts of a key, its fields sorted, so that equal ones are equal text.
  [[nodiscard]] static std::string canonical(std::string_view connector, const value& partition);

  mutable std::mutex mutex_;
  std::map<std::string, entry, std::less<>> entries_;
};

/// Keeps sources' offsets beyond the worker's life. Lives on its world's core; `table` is for any thread.
class offset_store {
 public:
  virtual ~offset_store() = default;
  [[nodiscard]] virtual rt::task<result<void>> start() = 0;
  /// Sees to it that `table` has all that was stored by anybody, as far as that is possible.
  [[nodiscard]] virtual rt::task<result<void>> catch_up() = 0;
  /// Ready when they are safe.
  [[nodiscard]] virtual rt::task<result<void>> write(std::vector<offset_table::entry> entries) = 0;
  virtual rt::task<void> stop() = 0;

  [[nodiscard]] const offset_table& table() const { return table_; }

 protected:
  offset_table table_;
};

/// Java's serialized `HashMap<byte[], byte[]>`, as `offset.storage.file.filename` holds it. Entries without a value are
/// left out. Errors: `errc::malformed`.
[[nodiscard]] std::string write_java_map(const std::vector<offset_table::entry>& entries);
[[nodiscard]] result<std::vector<offset_table::entry>> read_java_map(std::string_view bytes);

}  // namespace moldau::connect
