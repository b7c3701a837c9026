#include "views/runner/replacement.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sql/view_status.hpp"

namespace moldau::views {
namespace {

/// Empty if the new definition finds all records of this input that the old one has read or still needs.
result<std::string> find_missing_records(client::admin& admin, const stored_view& before, const definition& after,
                                         std::size_t index) {
  const input_topic& input = after.inputs[index];
  const auto known = std::ranges::find(before.definition.inputs, input.name, &input_topic::name);
  if (known == before.definition.inputs.end()) return "";
  // A view without a key keeps its rows.
  const bool resumes = can_resume(before.definition, after);
  if (known->id != input.id) {
    return fmt::format("'{}' was deleted and created again{}", input.name,
                       resumes ? " (if it has the old records again, their rows would be written twice)" : "");
  }
  const positions& needed = resumes ? before.progress.read : before.definition.begins;
  const bool has_moved = std::ranges::any_of(after.begins, [&](const auto& begin) {
    const auto first = needed.find(begin.first);
    return begin.first.topic == input.name && begin.second > (first == needed.end() ? offset(0) : first->second);
  });
  if (!has_moved) return "";
  if (after.plan.inputs[index].mode != input_mode::records) {
    MOLDAU_TRY_ASSIGN(const auto configs, read_topic_configs(admin, input.name));
    if (!configs.empty() && configs.at("cleanup.policy") == "compact") return "";
  }
  return fmt::format("retention has removed records of '{}'", input.name);
}

}  // namespace

bool has_same_plan(const definition& before, const definition& after) {
  if (before.query.key_type != after.query.key_type || before.query.value_type != after.query.value_type ||
      before.inputs.size() != after.inputs.size()) {
    return false;
  }
  plan compared = after.plan;
  for (std::size_t i = 0; i < before.inputs.size(); ++i) {
    const auto is_same_column = [&](std::size_t was, std::size_t now) {
      const sql::column& left = before.inputs[i].layout->columns.at(was);
      const sql::column& right = after.inputs[i].layout->columns.at(now);
      return left.name == right.name && sql::type_text(left) == sql::type_text(right);
    };
    const view_input& was = before.plan.inputs[i];
    if (before.inputs[i].id != after.inputs[i].id ||
        !std::ranges::equal(was.columns, compared.inputs[i].columns, is_same_column)) {
      return false;
    }
    // New fields move the others.
    compared.inputs[i].columns = was.columns;
    compared.inputs[i].request.name = was.request.name;
  }
  return write_plan(compared) == write_plan(before.plan);
}

result<void> check_history(client::admin& admin, const std::string& view, const stored_view& before,
                           const definition& after) {
  if (!before.progress.is_loaded && before.definition.plan.key != key_kind::none) return {};
  for (std::size_t i = 0; i < after.inputs.size(); ++i) {
    MOLDAU_TRY_ASSIGN(const std::string cause, find_missing_records(admin, before, after, i));
    if (cause.empty()) continue;
    return fail(errc::invalid_request,
                fmt::format("{}, so a rebuild of the view '{}' would lack the earlier records\n  to build it from the "
                            "records that exist now, add WITH ('view.revision' = '{}'), or set that property in its "
                            "configuration",
                            cause, view, before.definition.revision + 1));
  }
  return {};
}

result<void> check_cycle(sql::read_context& context, client::admin& admin, const std::string& view,
                         const definition& after) {
  std::vector<std::string> names;
  for (const input_topic& input : after.inputs) {
    if (input.is_view) names.push_back(input.name);
  }
  for (std::size_t i = 0; i < names.size(); ++i) {
    // The user may lack the right to read its state topic.
    const sql::view_status status = sql::read_view_status(context, admin, names[i]).value_or(sql::view_status());
    for (const std::string& input : status.input_views) {
      if (input == view) {
        return fail(errc::invalid_request,
                    fmt::format("the view '{0}' can't depend on '{1}', because '{1}' reads '{0}'", view, names[i]));
      }
      if (std::ranges::count(names, input) == 0) names.push_back(input);
    }
  }
  return {};
}

}  // namespace moldau::views
