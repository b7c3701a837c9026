#include "records/column_reader.hpp"

#include <fmt/format.h>

#include <map>
#include <set>
#include <utility>

#include "base/assert.hpp"
#include "moldau/connect/connector.hpp"
#include "records/avro_columns.hpp"
#include "records/json_columns.hpp"
#include "records/schema_resolver.hpp"
#include "records/view_header.hpp"

namespace moldau::records {

struct column_reader::state {
  struct avro_version {
    /// Owns the plan of `columns`.
    std::shared_ptr<writer_schema> writer;
    std::optional<avro_columns> columns;
  };
  static constexpr std::size_t versions_max = 1000;

  state(reader_options options, std::vector<std::string> chosen)
      : values(std::move(options)), names(std::move(chosen)), json(names), cells(names.size()) {}

  void clear_cells() {
    for (cell& each : cells) {
      each.kind = cell_kind::missing;
      each.type = nullptr;
    }
  }

  void learn_version(const std::shared_ptr<writer_schema>& writer) {
    if (versions.size() >= versions_max) versions.clear();
    const auto* const plan = writer->avro_plan();
    versions[writer->id()] = {writer, plan != nullptr ? avro_columns::make(*plan, names) : std::nullopt};
  }

  bool read_avro(bytes_view bytes) {
    const auto id = apparent_schema_id(bytes);
    const auto found = id ? versions.find(*id) : versions.end();
    return found != versions.end() && found->second.columns &&
           found->second.columns->read(bytes.subspan(1 + sizeof *id), cells);
  }

  reader values;
  std::vector<std::string> names;
  json_columns json;
  std::map<std::int32_t, avro_version> versions;
  std::vector<cell> cells;
  /// Owns the schemas to which the cells point.
  connect::typed_value row;
  /// The form of the last record that `values` has read. Only its shortcut is tried.
  form last_form = form::detect;
};

column_reader::column_reader(reader_options options, std::vector<std::string> names)
    : state_(std::make_unique<state>(std::move(options), std::move(names))) {
  MOLDAU_ASSERT(std::set(state_->names.begin(), state_->names.end()).size() == state_->names.size());
}

column_reader::column_reader(column_reader&&) noexcept = default;
column_reader& column_reader::operator=(column_reader&&) noexcept = default;
column_reader::~column_reader() = default;

result<row_view> column_reader::read(const record_view& record) {
  const bool is_key = state_->values.options_.is_key;
  const std::optional<bytes_view>& bytes = is_key ? record.key : record.value;
  if (bytes && schema::find_id_header(record.headers, is_key) == nullptr && !find_view_header(record.headers)) {
    state_->clear_cells();
    const form last = state_->last_form;
    if (last == form::json ? state_->json.read(as_text(*bytes), state_->cells)
                           : last == form::avro && state_->read_avro(*bytes)) {
      return row_view{.form = last, .cells = state_->cells};
    }
  }
  return read_from_value(record);
}

result<row_view> column_reader::read_from_value(const record_view& record) {
  MOLDAU_TRY_ASSIGN(const decoded got, state_->values.read(record));
  MOLDAU_TRY_ASSIGN(data::row_change change, data::read_row(got.content));
  state_->row = std::move(change.row);
  const auto& [type, row] = state_->row;
  if (!row.is_null() && row.kind() != connect::value_kind::structure && row.kind() != connect::value_kind::map) {
    return connect::bad_data(fmt::format("the {} has no fields (its form is {}){}{}",
                                         state_->values.options_.is_key ? "key" : "value", name_of(got.form),
                                         got.note.empty() ? "" : ": ", got.note));
  }
  if (got.form != form::detect) state_->last_form = got.form;
  if (got.form == form::avro && !state_->versions.contains(*got.schema_id)) {
    MOLDAU_TRY_ASSIGN(const auto writer, state_->values.schemas_->by_id(*got.schema_id));
    state_->learn_version(writer);
  }
  state_->clear_cells();
  for (std::size_t i = 0; i < state_->names.size(); ++i) {
    const connect::value* const field = row.find(state_->names[i]);
    if (field == nullptr) continue;
    cell& to = state_->cells[i];
    to.kind = field->is_null() ? cell_kind::null : cell_kind::value;
    to.value = *field;
    if (row.type()) {
      to.type = &row.type().field_type(static_cast<std::size_t>(field - row.items().data()));
    } else if (type) {
      to.type = &type.items();
    }
  }
  return row_view{.form = got.form, .operation = change.operation, .cells = state_->cells};
}

}  // namespace moldau::records
