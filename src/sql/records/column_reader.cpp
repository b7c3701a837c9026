#include "sql/records/column_reader.hpp"

#include <fmt/format.h>

#include <map>
#include <set>
#include <unordered_map>
#include <utility>

#include "core/base/assert.hpp"
#include "moldau/connect/connector.hpp"
#include "sql/records/avro_columns.hpp"
#include "sql/records/json_columns.hpp"
#include "sql/records/schema_resolver.hpp"
#include "sql/records/view_header.hpp"

namespace moldau::records {

struct column_reader::state {
  struct avro_version {
    /// Owns the plan of `columns`.
    std::shared_ptr<writer_schema> writer;
    std::optional<avro_columns> columns = {};
    /// The cells of the chosen fields that only other versions have.
    std::vector<std::pair<std::size_t, cell>> defaults = {};
  };
  static constexpr std::size_t versions_max = 1000;

  state(reader_options options, std::vector<std::string> chosen)
      : values(std::move(options)), names(std::move(chosen)), json(names), cells(names.size()) {
    for (std::size_t i = 0; i < names.size(); ++i) positions.emplace(names[i], i);
  }

  void clear_cells() {
    for (cell& each : cells) {
      each.kind = cell_kind::missing;
      each.type = nullptr;
    }
  }

  void set_cell(cell& to, const connect::value& field) const {
    to.kind = field.is_null() ? cell_kind::null : cell_kind::value;
    to.value = field;
    if (row.value.type()) {
      to.type = &row.value.type().field_type(static_cast<std::size_t>(&field - row.value.items().data()));
    } else if (row.schema) {
      to.type = &row.schema.items();
    }
  }

  /// A search for each of a few names is quicker than a lookup for each field.
  void fill_cells() {
    constexpr std::size_t searched_names_max = 8;
    clear_cells();
    if (names.size() <= searched_names_max) {
      for (std::size_t i = 0; i < names.size(); ++i) {
        if (const connect::value* const field = row.value.find(names[i])) set_cell(cells[i], *field);
      }
      return;
    }
    const connect::value& from = row.value;
    const bool is_map = from.kind() == connect::value_kind::map;
    for (std::size_t i = 0; i < (is_map ? from.map_size() : from.items().size()); ++i) {
      if (is_map && from.map_key(i).kind() != connect::value_kind::string) continue;
      const auto chosen = positions.find(is_map ? from.map_key(i).text() : from.type().field_name(i));
      if (chosen != positions.end()) set_cell(cells[chosen->second], is_map ? from.map_value(i) : from.items()[i]);
    }
  }

  result<void> learn_version(const std::shared_ptr<writer_schema>& writer) {
    if (versions.size() >= versions_max) versions.clear();
    avro_version version{writer};
    if (const auto* const plan = writer->avro_plan()) {
      MOLDAU_TRY_ASSIGN(const auto* const conversion,
                        writer->find_conversion(plan->shape, values.options_.history.get()));
      const auto written = conversion != nullptr ? find_written_names(*plan, *conversion, version) : names;
      if (written) version.columns = avro_columns::make(*plan, *written);
    }
    versions[writer->id()] = std::move(version);
    return {};
  }

  /// The writer's name of each chosen field, or an empty one. Nothing if the fields can't be read in place.
  std::optional<std::vector<std::string>> find_written_names(const schema::avro::connect_plan& plan,
                                                             const value_conversion& conversion,
                                                             avro_version& version) const {
    std::vector<std::string> out(names.size());
    std::set<std::size_t> used;
    for (std::size_t i = 0; i < conversion.fields.size(); ++i) {
      const auto chosen = positions.find(conversion.shape.field_name(i));
      if (chosen == positions.end()) continue;
      const value_conversion::target& field = conversion.fields[i];
      const connect::schema& type = conversion.shape.field_type(i);
      if (!field.index) {
        const cell_kind kind = field.fallback.is_null() ? cell_kind::null : cell_kind::value;
        version.defaults.emplace_back(chosen->second, cell{.kind = kind, .type = &type, .value = field.fallback});
      } else if (type.is(plan.shape.field_type(*field.index)) &&
                 field.conversion->kind == value_conversion::step::keep && used.insert(*field.index).second) {
        out[chosen->second] = plan.shape.field_name(*field.index);
      } else {
        return std::nullopt;
      }
    }
    return out;
  }

  bool read_avro(bytes_view bytes) {
    const auto id = apparent_schema_id(bytes);
    const auto found = id ? versions.find(*id) : versions.end();
    if (found == versions.end() || !found->second.columns) return false;
    for (const auto& [index, content] : found->second.defaults) cells[index] = content;
    return found->second.columns->read(bytes.subspan(1 + sizeof *id), cells);
  }

  reader values;
  std::vector<std::string> names;
  std::unordered_map<std::string_view, std::size_t> positions;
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
  MOLDAU_TRY_ASSIGN(const decoded got, state_->values.read_fields(record));
  MOLDAU_TRY_ASSIGN(values::row_change change, values::read_row(got.content));
  state_->row = std::move(change.row);
  const connect::value& row = state_->row.value;
  if (!row.is_null() && row.kind() != connect::value_kind::structure && row.kind() != connect::value_kind::map) {
    return connect::bad_data(fmt::format("the {} has no fields (its form is {}){}{}",
                                         state_->values.options_.is_key ? "key" : "value", name_of(got.form),
                                         got.note.empty() ? "" : ": ", got.note));
  }
  if (got.form != form::detect) state_->last_form = got.form;
  if (got.form == form::avro && !state_->versions.contains(*got.schema_id)) {
    MOLDAU_TRY_ASSIGN(const auto writer, state_->values.schemas_->by_id(*got.schema_id));
    MOLDAU_TRY(state_->learn_version(writer));
  }
  state_->fill_cells();
  return row_view{.form = got.form, .operation = change.operation, .cells = state_->cells};
}

}  // namespace moldau::records
