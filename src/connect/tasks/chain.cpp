#include "connect/tasks/chain.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "connect/connector_keys.hpp"
#include "connect/converters/auto_converter.hpp"
#include "connect/transforms/batch_transform.hpp"
#include "connect/transforms/field_protection.hpp"
#include "connect/transforms/marked_deletions.hpp"
#include "connect/transforms/surprises.hpp"
#include "connect/transforms/tombstones.hpp"
#include "core/values/common_settings.hpp"
#include "moldau/connect/drop.hpp"

namespace moldau::connect {
namespace {

bool skips_bad_records(const environment& in) {
  return detail::trim(settings({}, in.config).text("errors.tolerance")) == "all";
}

/// Detection replaces the default JsonConverter only where that would fail the task, or if the sink asks for rows.
bool detects_by_default(const environment& in, const std::string& role) {
  if (in.connector->kind != abi::plugin_kind::sink || role == "header.converter") return false;
  if (in.config.contains(role)) return false;
  if (role == "value.converter" && settings({}, in.config).flag("value.converter.rows")) return true;
  if (in.worker->is_given(role)) return false;
  return std::ranges::none_of(json_converter::definition(),
                              [&](const config_key& key) { return in.worker->is_given(role + "." + key.name); });
}

/// Gives a transform those of its connector's settings that concern it.
void inherit_settings(const settings& connector, properties& transform) {
  for (const std::string_view name :
       {values::common::typed_values, std::string_view("unavailable.value.placeholder")}) {
    if (connector.has(name)) transform.try_emplace(std::string(name), connector.text(name));
  }
  // The outbox router needs no schema for a payload that is written as plain JSON.
  constexpr std::string_view has_schemas = "value.converter.schemas.enable";
  if (connector.has(has_schemas) && detail::trim(connector.text("value.converter")).ends_with("JsonConverter")) {
    transform.try_emplace(std::string(has_schemas), connector.text(has_schemas));
  }
}

/// Wraps those of Kafka's transforms that would refuse a tombstone or give it a value.
std::unique_ptr<transform> keep_tombstones(std::unique_ptr<transform> change, std::string_view class_name,
                                           const settings& with, const std::string& earlier_fields) {
  constexpr std::string_view package = "org.apache.kafka.connect.transforms.";
  const std::string_view name = class_name.starts_with(package) ? class_name.substr(package.size()) : "";
  if (name == "ValueToKey") {
    return std::make_unique<tombstone_rekeying>(std::move(change), with.list("fields"), earlier_fields);
  }
  if (name != "MaskField$Value" && name != "HeaderFrom$Value" && name != "HoistField$Value") return change;
  return std::make_unique<tombstone_bypass>(std::move(change));
}

/// A transform whose settings name the marker decides about deletions itself.
std::unique_ptr<transform> keep_marked_deletions(std::unique_ptr<transform> change, const plugin& type,
                                                 const properties& own) {
  if (std::ranges::any_of(own, [](const auto& one) { return one.second.contains(deletion_marker); })) return change;
  if (dynamic_cast<batch_transform*>(change.get()) == nullptr) {
    return std::make_unique<deletion_keeper>(std::move(change));
  }
  const auto make = [&type, own](std::string_view query) -> result<std::unique_ptr<transform>> {
    properties given = own;
    given["query"] = query;
    std::unique_ptr<transform> out = type.make_transform();
    MOLDAU_TRY(out->configure(settings(type.definition(), std::move(given))));
    return out;
  };
  return std::make_unique<query_deletion_keeper>(std::move(change), own.at("query"), make);
}

/// The fields that one of Kafka's transforms renames or converts.
std::vector<std::string> list_changed_fields(std::string_view class_name, const settings& with) {
  const auto is = [&](std::string_view kind) {
    return class_name.starts_with(fmt::format("org.apache.kafka.connect.transforms.{}$", kind));
  };
  if (is("TimestampConverter") && !with.text("field").empty()) return {std::string(with.text("field"))};
  std::vector<std::string> out;
  if (!is("ReplaceField") && !is("Cast")) return out;
  for (const std::string_view pair : with.list(is("Cast") ? "spec" : "renames")) {
    if (pair.contains(':')) out.emplace_back(detail::trim(pair.substr(0, pair.find(':'))));
  }
  return out;
}

}  // namespace

properties with_prefix(const properties& all, std::string_view prefix) {
  properties out;
  for (auto at = all.lower_bound(prefix); at != all.end() && at->first.starts_with(prefix); ++at) {
    out.emplace(at->first.substr(prefix.size()), at->second);
  }
  return out;
}

result<transform_chain> transform_chain::make(plugins& known, const properties& config) {
  transform_chain out;
  const settings all({}, config);
  std::string earlier_fields;
  for (const std::string& name : all.list("transforms")) {
    properties own = with_prefix(config, fmt::format("transforms.{}.", name));
    inherit_settings(all, own);
    const settings with({}, own);
    const auto refuse = [&](const error& why) {
      return fail(errc::invalid_argument, fmt::format("transform '{}': {}", name, why.message));
    };
    link made;
    const auto type = known.find(abi::plugin_kind::transform, with.text("type"));
    if (!type) return refuse(type.error());
    made.name = name;
    made.class_name = (*type)->class_name;
    made.change = (*type)->make_transform();
    made.surprises = dynamic_cast<surprise_warnings*>(made.change.get());
    made.batches = dynamic_cast<batch_transform*>(made.change.get());
    out.wants_batches_ |= made.batches != nullptr;
    if (const auto ready = made.change->configure(settings((*type)->definition(), own)); !ready) {
      return refuse(ready.error());
    }
    const auto* const protection = dynamic_cast<const field_protection*>(made.change.get());
    if (protection != nullptr && !protection->protected_fields().empty()) {
      made.masks.emplace(name, made.class_name, *protection, all);
    }
    if (const auto fields = list_changed_fields(made.class_name, with); !fields.empty()) {
      made.changed_fields.emplace(name, made.class_name, fields);
    }
    made.change = keep_tombstones(std::move(made.change), made.class_name, with, earlier_fields);
    if (all.has(marks_deletions_key)) {
      const bool extracts_row = made.class_name.ends_with("ExtractNewRecordState") ||
                                (made.class_name.ends_with("ExtractField$Value") && with.text("field") == "after");
      made.change = extracts_row && values::common::is_on(all, values::common::rows)
                        ? std::make_unique<deletion_marking>(std::move(made.change))
                        : keep_marked_deletions(std::move(made.change), **type, own);
      made.batches = dynamic_cast<batch_transform*>(made.change.get());
    }
    for (const std::string_view key : {"field", "fields", "spec", "renames", "query"}) {
      earlier_fields += fmt::format(" {}", with.text(key));
    }
    made.is_negated = with.flag("negate");
    if (const std::string_view condition = with.text("predicate"); !condition.empty()) {
      const properties its = with_prefix(config, fmt::format("predicates.{}.", condition));
      const auto found = known.find(abi::plugin_kind::predicate, settings({}, its).text("type"));
      if (!found) return refuse(found.error());
      made.only_if = (*found)->make_predicate();
      if (const auto ready = made.only_if->configure(settings((*found)->definition(), its)); !ready) {
        return refuse(ready.error());
      }
    }
    out.links_.push_back(std::move(made));
  }
  return out;
}

result<std::optional<record>> transform_chain::link::apply(const record& in, const environment& env) {
  constexpr std::chrono::seconds log_interval{10};
  auto out = change->apply(in);
  if (surprises != nullptr) {
    for (const std::string& warning : surprises->take_warnings()) {
      env.say(severity::warning, fmt::format("transform '{}', topic {}: {}. Kafka's transform does the same. This is "
                                             "logged once",
                                             name, in.topic, warning));
    }
  }
  if (out || (out.error().code != dropped_with_warning && out.error().code != dropped_with_error)) return out;
  const executor::time_point now = env.now();
  if (++dropped_count == 1 || now - dropped_logged_at >= log_interval) {
    dropped_logged_at = now;
    env.say(
        out.error().code == dropped_with_error ? severity::error : severity::warning,
        fmt::format("transform '{}' has dropped {} record(s) so far. {}", name, dropped_count, out.error().message));
  }
  return std::nullopt;
}

result<bool> transform_chain::link::selects(chained_record& one, error_handler& errors) const {
  if (!one.content || !only_if) return one.content.has_value();
  MOLDAU_TRY_ASSIGN(const auto holds, errors.run(stage::transformation, class_name, one.original,
                                                 [&] { return only_if->test(*one.content); }));
  if (!holds) one.content.reset();
  return holds && *holds != is_negated;
}

result<void> transform_chain::link::apply_each(std::span<chained_record> records, error_handler& errors) {
  for (chained_record& one : records) {
    MOLDAU_TRY_ASSIGN(const bool is_selected, selects(one, errors));
    if (!is_selected) continue;
    // Outside `run`, because errors.tolerance must not skip every record for it.
    if (masks) MOLDAU_TRY(masks->check(*one.content, errors.status()));
    if (changed_fields) {
      MOLDAU_TRY(changed_fields->check(*one.content, errors.status()));
      if (!defers_unmatched_fields) changed_fields->report_unmatched(errors.status());
    }
    MOLDAU_TRY_ASSIGN(auto changed, errors.run(stage::transformation, class_name, one.original,
                                               [&] { return apply(*one.content, errors.env()); }));
    if (const std::string doubt = surprises != nullptr ? surprises->take_unlikely_time() : ""; !doubt.empty()) {
      errors.status().warn("unit of " + name, fmt::format("In the transform {}, {}", name, doubt));
    }
    if (changed) {
      one.content = *std::move(changed);
    } else {
      one.content.reset();
    }
  }
  return {};
}

result<void> transform_chain::link::apply_batch(std::span<chained_record> records, error_handler& errors) const {
  std::vector<chained_record*> selected;
  std::vector<record*> contents;
  for (chained_record& one : records) {
    MOLDAU_TRY_ASSIGN(const bool is_selected, selects(one, errors));
    if (!is_selected) continue;
    selected.push_back(&one);
    contents.push_back(&*one.content);
  }
  MOLDAU_TRY_ASSIGN(const auto outcomes, batches->apply_all(contents));
  for (const std::string& warning : batches->take_warnings())
    errors.env().say(severity::warning, fmt::format("transform '{}': {}", name, warning));
  for (std::size_t i = 0; i < selected.size(); ++i) {
    if (!outcomes[i])
      MOLDAU_TRY(errors.run(stage::transformation, class_name, selected[i]->original, [&] { return outcomes[i]; }));
    if (!outcomes[i].value_or(false)) selected[i]->content.reset();
    selected[i]->fails_condition = !outcomes[i].value_or(true);
  }
  return {};
}

void transform_chain::defer_unmatched_fields() {
  for (link& one : links_) one.defers_unmatched_fields = true;
}

void transform_chain::report_unmatched_fields(task_status& status) {
  for (link& one : links_) {
    if (one.changed_fields) one.changed_fields->report_unmatched(status);
  }
}

result<void> transform_chain::apply_all(std::span<chained_record> records, error_handler& errors) {
  for (link& one : links_)
    MOLDAU_TRY(one.batches != nullptr ? one.apply_batch(records, errors) : one.apply_each(records, errors));
  return {};
}

result<std::optional<record>> transform_chain::apply(record in, error_handler& errors, const handled_record& original) {
  chained_record one{std::move(in), original};
  MOLDAU_TRY(apply_all({&one, 1}, errors));
  return std::move(one.content);
}

result<std::optional<record>> transform_chain::route(record in, error_handler& errors, const handled_record& original) {
  chained_record one{std::move(in), original};
  for (link& each : links_) {
    if (!each.class_name.ends_with(".RegexRouter") && !each.class_name.ends_with("connect.transforms.Filter")) continue;
    MOLDAU_TRY(each.apply_each({&one, 1}, errors));
  }
  return std::move(one.content);
}

result<named_converter> make_converter(const environment& in, const std::string& role) {
  // With a class of its own a connector's converter takes nothing from the worker, and without one nothing from the
  // connector: a lone `value.converter.schemas.enable` there has no effect, as in Kafka.
  const bool is_own = in.config.contains(role);
  const properties& from = is_own ? in.config : in.worker->all();
  const bool detects = detects_by_default(in, role);
  const std::string_view name = detects ? auto_converter::class_name : from.at(role);
  const auto type = in.known->find(abi::plugin_kind::converter, name);
  if (!type) return fail(errc::invalid_argument, fmt::format("{}: {}", role, type.error().message));
  named_converter out{(*type)->class_name, (*type)->make_converter()};
  const bool configures_detection = !is_own && has_detection_settings(*in.connector, settings({}, in.config), role);
  if (configures_detection && !detects) {
    in.say(severity::warning, fmt::format("{0}.* is ignored: it applies only if the connector also sets {0}", role));
  }
  // The two are never merged, so the worker's login can't reach a registry that a connector names.
  properties given = with_prefix(detects && configures_detection ? in.config : from, role + ".");
  // The registry is the exception: a converter that says nothing of one gets the worker's, with its login.
  const auto is_of_registry = [](const auto& one) {
    return one.first.starts_with("schema.registry.") || one.first.starts_with("basic.auth.") ||
           one.first.starts_with("bearer.auth.");
  };
  const config_definition keys = (*type)->definition();
  const auto has_key = [&](std::string_view key) { return std::ranges::count(keys, key, &config_key::name) != 0; };
  if (std::ranges::none_of(given, is_of_registry) && has_key("schema.registry.url")) {
    for (const auto& one : with_prefix(in.worker->all(), role + ".")) {
      if (is_of_registry(one)) given.insert(one);
    }
  }
  if (const auto rows = in.worker->all().find(role + ".rows"); detects && rows != in.worker->all().end()) {
    given.try_emplace("rows", rows->second);
  }
  const settings connector({}, in.config);
  const bool keeps_types = values::common::is_on(connector, values::common::typed_values);
  if (keeps_types) {
    // The registry refuses a new column in an open object of JSON Schema.
    if (has_key("object.additional.properties")) given.try_emplace("object.additional.properties", "false");
    const std::string key =
        in.connector->kind == abi::plugin_kind::sink ? "wrapper.for.nullables" : "keep.schemas.compatible";
    if (has_key(key)) given.try_emplace(key, "true");
    if (has_key("keep.field.names") && !given.contains("scrub.invalid.names"))
      given.try_emplace("keep.field.names", "true");
    if (has_key("mark.null.lists")) given.try_emplace("mark.null.lists", "true");
  }
  const bool has_decimal_format = given.contains("decimal.format");
  const settings with(keys, std::move(given));
  MOLDAU_TRY(out.by->configure(with, role.starts_with("key")));
  if (auto* const detecting = dynamic_cast<auto_converter*>(out.by.get())) {
    if (skips_bad_records(in)) detecting->expect_bad_records();
    detecting->set_log([&in](const std::string& line) { in.say(severity::info, line); });
  }
  auto* const json = dynamic_cast<json_converter*>(out.by.get());
  if (json != nullptr && in.connector->kind == abi::plugin_kind::source) {
    if (keeps_types) json->write_typed_values(!has_decimal_format, connector.flag(values::common::iso_times));
    if (!has_decimal_format) out.unchecked = json;
  }
  out.lender = dynamic_cast<lending_converter*>(out.by.get());
  return out;
}

void named_converter::report_encoded_decimals(task_status& status) {
  if (unchecked == nullptr || !unchecked->has_written_bare_base64()) return;
  unchecked = nullptr;
  status.warn("decimals",
              "Decimals are written to plain JSON in base64 without their scale, so 2.50 becomes \"APo=\". To write "
              "numbers, add moldau.typed.values=true to the connector. To keep base64 without this note, give its "
              "converter decimal.format=BASE64");
}

}  // namespace moldau::connect
