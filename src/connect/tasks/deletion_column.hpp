#pragma once

#include "moldau/connect/transform.hpp"

namespace moldau::connect {

/// A file of Parquet or Avro has one schema. This gives a topic's rows and its deletions the same one, in which every
/// field is optional and the last is `__deleted`. A topic gets it once it is known to have deletions.
class deletion_column {
 public:
  /// `row` may be a marked deletion, which has no schema. `key_type` serves for one that comes before the first row.
  /// `is_captured`: the row comes from a change event.
  void apply(typed_value& row, const schema& key_type, bool is_captured);

 private:
  void follow(const schema& row_type);

  bool has_deletions_ = false;
  /// The schema of the last row, and the same with the column.
  schema given_;
  schema extended_;
};

}  // namespace moldau::connect
