#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "common/s3/object_store.hpp"
#include "moldau/connect/record.hpp"
#include "object_format.hpp"
#include "source_config.hpp"

namespace moldau::connectors::s3 {

/// The source offset of one object. Aiven's connector stores `recordCount` alone, which is enough to resume.
struct object_progress {
  std::string etag;
  /// Includes skipped records.
  std::int64_t record_count = 0;
  /// The byte after the last record, or -1.
  std::int64_t position = -1;
  bool is_done = false;

  [[nodiscard]] static object_progress from(const connect::value& offset);
  [[nodiscard]] connect::value to_value() const;
};

/// Reads the records of one object, with the keys and headers that the sink stored beside it. It reads one record
/// ahead, so the last record's progress says that the object is done. It can't be used after an error.
class object_cursor {
 public:
  struct item {
    /// Has a key, a value and headers.
    connect::record content = {};
    /// Set if the record can't be read.
    std::string problem = {};
    /// The problem is the whole object's, and this is its last item.
    bool is_damage = false;
  };

  /// Errors, here and in `next`: the store's.
  [[nodiscard]] static result<object_cursor> open(object_store& store, const source_options& options,
                                                  const listed_object& object, const object_progress& from);

  /// Only while `progress()` isn't done.
  result<item> next();
  /// After the last item that was returned.
  [[nodiscard]] const object_progress& progress() const { return progress_; }

 private:
  result<void> open_decoders(object_store& store, const source_options& options, const listed_object& object);
  result<std::optional<item>> read_item();
  /// Turns damage into a last item.
  result<void> look_ahead(result<std::optional<item>> read);

  std::unique_ptr<object_decoder> values_;
  std::unique_ptr<object_decoder> keys_;
  std::unique_ptr<object_decoder> headers_;
  restore_options restoring_;
  object_progress progress_;
  std::optional<item> ahead_;
};

}  // namespace moldau::connectors::s3
