// The dialogs that produce a new record, and that send a stored one again.

/** @import { Content } from "./preact.js" */
/** @import { KafkaRecord } from "./types.js" */
import { post } from "./api.js";
import { ActionDialog, choiceField, fieldRow, lossNotice, namedValues, numberField, textArea, textField, useFields } from "./forms.js";
import { useStatus } from "./poll.js";
import { h } from "./preact.js";

const ORIGIN_HEADER = /^__(connect|streams|dlq)\.errors\.topic$/;

/** @param {{ topic: string, partition: number, offset: string }} written */
function writtenMessage({ topic, partition, offset }) {
  return `Written to ${topic}, partition ${partition}, offset ${offset}.`;
}

/** @param {{ topic: string, close: () => void }} props */
export function ProduceDialog({ topic, close }) {
  const hasRegistry = useStatus().registry !== null;
  const { values, bind } = useFields({
    partition: "",
    headers: "",
    key: "",
    key_format: "null",
    key_subject: `${topic}-key`,
    key_version: "",
    key_message: "",
    value: "",
    value_format: "text",
    value_subject: `${topic}-value`,
    value_version: "",
    value_message: "",
  });
  /**
   * @param {"key" | "value"} part
   * @param {string} label
   * @param {string} absent
   * @returns {Content}
   */
  const section = (part, label, absent) => {
    const format = values[`${part}_format`];
    /** @type {[string, string][]} */
    const formats = [["text", "Text"], ["hex", "Hex"], ["schema", "JSON, encoded with a schema"], ["null", absent]];
    return [
      choiceField(`${label} format`, bind(`${part}_format`), formats.filter(([name]) => hasRegistry || name !== "schema")),
      format === "schema" && fieldRow(
        textField(`${label} subject`, { required: true, ...bind(`${part}_subject`) }),
        numberField(`${label} version`, { placeholder: "Latest", ...bind(`${part}_version`) }),
        textField(`${label} message (Protobuf)`, { placeholder: "First", ...bind(`${part}_message`) }),
      ),
      format !== "null" && textArea(label, { rows: part === "key" ? 1 : 6, ...bind(part) }),
    ];
  };
  const send = async () => {
    const headers = namedValues(values.headers).map(([name, value]) => ({ name, value }));
    const numbers = { partition: values.partition || null, key_version: values.key_version || null, value_version: values.value_version || null };
    return writtenMessage(await post("record/produce", { topic, ...values, ...numbers, headers }));
  };
  const body = [
    section("key", "Key", "No key"),
    section("value", "Value", "Null (a tombstone)"),
    values.value_format === "null" && lossNotice("In a compacted topic, a tombstone deletes the earlier records with its key."),
    textArea("Headers", { rows: 2, ...bind("headers") }, "One name=value on each line."),
    numberField("Partition", { placeholder: "By the key", ...bind("partition") }),
  ];
  return h(ActionDialog, { title: "Produce a record", verb: "Send", body, send, close, repeatable: true });
}

/** @param {{ topic: string, record: KafkaRecord, close: () => void }} props */
export function ResendDialog({ topic, record, close }) {
  const origin = record.headers.findLast(({ name }) => ORIGIN_HEADER.test(name))?.value?.text;
  const { values, bind } = useFields({ target: origin ?? "", timestamp: "now" });
  const isReference = !record.key && !record.value && record.headers.some(({ name }) => name.startsWith("__dlq.errors."));
  const hint = origin ? "The record's headers name this topic as its origin." : "The record doesn't name the topic that it came from.";
  const body = [
    textField("Target topic", { required: true, ...bind("target") }, hint),
    choiceField("Timestamp", bind("timestamp"), [["now", "The current time"], ["keep", "The record's own"]]),
    lossNotice([
      "Every reader of that topic gets the record as a new one, after any later records with its key. ",
      "Key, value and headers stay as they are, without the headers that describe the failure. ",
      isReference ? "This dead letter has no copy of its job, so the record at the offset in its headers is sent. " : "",
      values.timestamp === "keep" ? "If the timestamp is older than the topic's retention, the record may be deleted at once." : "",
    ]),
  ];
  const place = { topic, partition: record.partition, offset: record.offset };
  const send = async () => writtenMessage(await post("record/resend", { ...place, ...values, target: values.target.trim() }));
  return h(ActionDialog, { title: "Send the record again", verb: "Send", body, send, close });
}
