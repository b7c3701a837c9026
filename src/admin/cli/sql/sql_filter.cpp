#include <string>
#include <utility>
#include <vector>

#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/records/record_filter.hpp"
#include "admin/cli/services/schema.hpp"
#include "admin/cli/text/table.hpp"
#include "sql/query/record_condition.hpp"

namespace moldau::cli {
namespace {

class sql_filter final : public record_filter {
 public:
  explicit sql_filter(sql::record_condition condition) : condition_(std::move(condition)) {}

  result<void> evaluate(std::span<const client::record_batch> batches) override {
    std::vector<sql::fetched_record> fetched;
    for (const client::record_batch& batch : batches) {
      for (const record_view& record : batch) fetched.push_back({batch.topic(), batch.partition(), &record});
    }
    MOLDAU_TRY_ASSIGN(outcomes_, condition_.test(fetched));
    next_ = 0;
    for (const std::string& warning : condition_.take_warnings()) io::note(warning);
    return {};
  }

  result<bool> take_outcome() override {
    const result<bool>& outcome = outcomes_.at(next_++);
    if (outcome) return *outcome;
    return fail(outcome.error().code, printable(outcome.error().message));
  }

 private:
  sql::record_condition condition_;
  std::vector<result<bool>> outcomes_;
  std::size_t next_ = 0;
};

}  // namespace

result<std::unique_ptr<record_filter>> open_record_filter(const context& in, const consume_arguments& arguments) {
  // These two only choose how the bytes are printed.
  const auto form = [](const std::string& type) { return type == "string" || type == "hex" ? "auto" : type; };
  sql::read_options options{.key_type = form(arguments.key_type), .value_type = form(arguments.value_type)};
  MOLDAU_TRY_ASSIGN(options.registry, open_registry_if_set(in));
  auto condition = sql::record_condition::make(arguments.where.value(), options);
  if (!condition) return fail(condition.error().code, "--where: " + condition.error().message);
  return std::make_unique<sql_filter>(*std::move(condition));
}

}  // namespace moldau::cli
