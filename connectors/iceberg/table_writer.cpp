#include "table_writer.hpp"

#include <utility>

#include "table_setup.hpp"

namespace moldau::connectors::iceberg {
namespace {

constexpr int schema_attempts_max = 10;
/// A catalog that is merely failing is unlikely to accept the probes between so many refusals.
constexpr int schema_refusals_max = 3;

}  // namespace

result<void> table_writer::begin_batch(const connect::record& first, const change& what) {
  MOLDAU_TRY_ASSIGN(auto state, open_table(table_, options_, first, what));
  if (!state) return {};
  MOLDAU_TRY(replays_.check_rollback(table_.name, state->progress));
  connect::properties properties = options_.write_properties;
  properties.insert(state->properties.begin(), state->properties.end());
  MOLDAU_TRY_ASSIGN(write_options writing, read_write_options(properties, state->location, state->columns.root));
  std::optional<field> keys;
  if (options_.upserts) {
    MOLDAU_TRY_ASSIGN(keys, row_keys::choose_columns(state->columns, options_.of_table(table_.name).id_columns, first,
                                                     options_.rules.ignores_case));
  }
  batch_.emplace(table_, options_, replays_, *std::move(state), std::move(writing), std::move(keys));
  return {};
}

result<bool> table_writer::adapt_schema(const table_state& known, std::optional<table_schema> wanted) {
  if (std::exchange(has_checked_schema_, true) && !wanted) return false;
  MOLDAU_TRY_ASSIGN(const table_state current, reload(table_, known.uuid));
  const bool is_current = current.columns.id == known.columns.id;
  if (is_current && !wanted) return false;
  MOLDAU_TRY(commit());
  if (!is_current || !wanted) return true;
  const auto changed = change_schema(current, *wanted);
  if (!changed && changed.error().code != commit_conflict) return std::unexpected(changed.error());
  return true;
}

result<void> table_writer::change_schema(const table_state& current, const table_schema& wanted) {
  for (int refusals = 1;; ++refusals) {
    auto changed = table_.change_schema(current, wanted);
    if (changed || (changed.error().code != bad_request && changed.error().code != internal_error)) return changed;
    if (refusals == schema_refusals_max) {
      return bad_data("The catalog refuses the columns that this record needs. " + changed.error().message);
    }
    if (!table_.probe(current)) return changed;
  }
}

result<void> table_writer::add(const connect::record& one, const change& what) {
  if (batch_ && batch_->is_sealed()) MOLDAU_TRY(commit());
  for (int attempt = 0; attempt < schema_attempts_max; ++attempt) {
    if (!batch_) MOLDAU_TRY(begin_batch(one, what));
    // There is no table yet, and so no row to delete.
    if (!batch_) return {};
    auto added = batch_->add(one, what);
    if (added || added.error().code != errc::invalid_record) return added;
    const auto wanted = schema_for(batch_->state(), what, options_.rules);
    MOLDAU_TRY_ASSIGN(const bool has_new_schema, adapt_schema(batch_->state(), wanted.value_or(std::nullopt)));
    if (!has_new_schema)
      return bad_data("Table " + table_.name + ": " + (wanted ? added.error() : wanted.error()).message);
  }
  return connect::retriable("The schema of the table " + table_.name + " keeps changing");
}

result<void> table_writer::flush() {
  if (!batch_) return {};
  MOLDAU_TRY(batch_->write_files());
  return batch_->is_sealed() ? commit() : result<void>();
}

result<void> table_writer::commit() {
  if (batch_) MOLDAU_TRY(batch_->commit());
  batch_.reset();
  return {};
}

}  // namespace moldau::connectors::iceberg
