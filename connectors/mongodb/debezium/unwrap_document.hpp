#pragma once

#include <map>
#include <set>

#include "cdc/core/options.hpp"
#include "cdc/transforms/unwrap.hpp"
#include "mongodb/bson/schema_inference.hpp"

namespace moldau::connectors::mongodb {

/// Debezium's ExtractNewDocumentState: replaces the envelope by the document, as a structure.
///
/// It turns the envelope into that of a table, and leaves deletes, added fields and routing to ExtractNewRecordState.
class unwrap_document final : public connect::transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;
  result<std::optional<record>> apply(record in) override;

 private:
  struct envelope_pair {
    /// Keeps the schema alive whose address is in the key. `of_table` does that for the row's.
    schema original;
    schema of_table;
  };

  [[nodiscard]] result<std::string> document_of(const value& envelope, const bson_view& id) const;
  [[nodiscard]] result<void> reshape(bson_builder& to, const bson_view& from, const std::string& prefix, bool flattens,
                                     std::set<std::string>& names) const;
  [[nodiscard]] result<value> to_structure(const bson_view& document, std::string_view name, bool flattens);
  [[nodiscard]] value table_envelope(const value& envelope, const value& row, bool is_delete);

  cdc::unwrap_transform rows_;
  bool marks_deletes_ = false;
  bool adds_id_to_deletes_ = false;
  bool has_arrays_as_documents_ = false;
  bool flattens_ = false;
  std::string delimiter_;
  cdc::name_adjustment names_ = cdc::name_adjustment::none;
  schema_inference inference_{inference_style::debezium};
  std::map<std::pair<const void*, const void*>, envelope_pair> envelopes_;
};

}  // namespace moldau::connectors::mongodb
