#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "connect/tasks/status.hpp"

namespace moldau::connect {

class field_protection;

/// Reports the names of a mask or an exclusion that match no field, because the data then passes unprotected.
///
/// A connector's topics may have different fields, so a record without the field proves nothing by itself. A schema
/// proves the mistake if it has the field elsewhere, if its topic had the field before, or if there is only one topic.
class mask_check {
 public:
  mask_check(std::string alias, std::string_view class_name, const field_protection& transform,
             const settings& connector);
  /// For the fields of a rename or a conversion. It never fails, and one match anywhere is enough.
  mask_check(std::string alias, std::string_view class_name, const std::vector<std::string>& changed_fields);

  /// Call it before the transform. Errors: a proven mistake, with `moldau.strict.masks=true`.
  [[nodiscard]] result<void> check(const record& in, task_status& status);
  /// Warns once of each changed field that no record has had so far.
  void report_unmatched(task_status& status);

 private:
  struct field_state {
    bool has_matched = false;
    bool is_reported = false;
    /// The topics whose schemas have had it.
    std::set<std::string> topics = {};
    /// For `report_unmatched`.
    std::string warning = {};
  };

  [[nodiscard]] result<void> report(const record& in, const value& part, bool has_schema, const std::string& field,
                                    task_status& status);

  void note_unmatched(const value& part, const std::string& field);

  std::string alias_;
  std::string short_class_;
  bool is_key_;
  bool is_mask_ = true;
  bool is_strict_ = false;
  bool has_one_topic_ = false;
  std::map<std::string, field_state> fields_;
  /// The handles keep the addresses from being used for other schemas.
  std::map<abi::schema*, schema> checked_;
};

}  // namespace moldau::connect
