#pragma once

#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "sql/query/engine.hpp"
#include "sql/query/record_shape.hpp"

namespace moldau::sql {

/// The values of a plan's expressions for one record.
struct computed_row {
  bool is_kept = false;
  /// Valid until the query's next run.
  std::span<const result_column> columns = {};
  std::vector<connect::value> cells = {};
};

/// Evaluates one `SELECT` for each record of a batch, in a locked engine. For one thread at a time.
///
/// A record's result never depends on its batch: its columns have the types of its own values, and only its own error
/// fails it.
class record_query {
 public:
  /// `field_checker` explains the flag. The time zone is UTC by default.
  ///
  /// Errors: `invalid_request` for a bad query, and those of `open_engine`.
  [[nodiscard]] static result<record_query> make(const std::string& text, bool refuses_missing_fields,
                                                 const std::string& time_zone = {});

  /// A record's own error is `invalid_record`. Any other error of `parts` fails the call.
  [[nodiscard]] result<std::vector<result<computed_row>>> run(std::size_t count, const part_reader& parts);

  [[nodiscard]] const record_plan& plan() const { return plan_; }
  [[nodiscard]] field_checker& checker() { return checker_; }

 private:
  /// The records of one shape that wait for their statement.
  struct group {
    std::vector<column> columns = {};
    result<std::unique_ptr<prepared_query>> statement = {};
    std::vector<std::size_t> records = {};
    /// Those of each record's shape, one after the other.
    std::vector<connect::typed_value> values = {};
  };

  explicit record_query(bool refuses_missing_fields) : checker_(refuses_missing_fields) {}
  [[nodiscard]] result<std::unique_ptr<prepared_query>> prepare(const record_shape& shape);
  [[nodiscard]] result<group*> find_group(record_shape& shape, const part_reader& parts, std::size_t index);
  [[nodiscard]] static result<result_batch> execute(const group& of, std::size_t begin, std::size_t end);
  static void evaluate(const group& of, std::size_t begin, std::size_t end, std::span<result<computed_row>> out);

  std::unique_ptr<engine> engine_;
  record_plan plan_;
  field_checker checker_;
  std::unordered_map<std::string, group> groups_;
};

}  // namespace moldau::sql
