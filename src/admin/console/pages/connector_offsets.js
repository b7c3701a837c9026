// A connector's offsets, with the dialogs that set and reset them.

/** @import { Connector, ConnectorOffset } from "./types.js" */
import { post } from "./api.js";
import { UNKNOWN } from "./format.js";
import { ActionDialog, ChangeButton, lossNotice, numberField, textArea, useFields } from "./forms.js";
import { useResource } from "./poll.js";
import { h, html } from "./preact.js";
import { useConnectDenial } from "./rights.js";
import { table } from "./table.js";
import { card, errorMessage, loaded, userText } from "./widgets.js";

/** Each request makes the worker connect to a sink's target. */
const INTERVAL_MS = 30_000;

/**
 * A sink's offset as its digits, and a source's as JSON.
 * @param {string | null} offset
 */
function offsetText(offset) {
  return offset?.replace(/^\{"kafka_offset":(\d+)\}$/, "$1") ?? null;
}

/** @param {string} partition */
function partitionText(partition) {
  const topic = /"kafka_topic":"([^"]*)"/.exec(partition);
  const number = /"kafka_partition":(\d+)/.exec(partition);
  return topic && number ? `${topic[1]}-${number[1]}` : partition;
}

/**
 * A task that fails on a record hasn't written the earlier records of its batch either.
 * @param {string} current
 * @param {string} wanted
 */
function skippedText(current, wanted) {
  if (!/^\d+$/.test(current) || !/^\d+$/.test(wanted) || BigInt(wanted) - BigInt(current) < 2n) return null;
  return `The sink will skip the offsets ${current} to ${BigInt(wanted) - 1n}, which it may not have written. `
    + "To skip only bad records, use errors.tolerance=all instead.";
}

/** @param {{ row: ConnectorOffset, isSink: boolean, save: (offset: string) => Promise<void>, close: () => void }} props */
function SetDialog({ row, isSink, save, close }) {
  // A sink continues at the position in its target, if it has one.
  const current = offsetText(row.target ?? row.offset) ?? "";
  const { values, bind } = useFields({ offset: current });
  const skipped = isSink ? skippedText(current, values.offset) : null;
  const send = () => save(isSink ? `{"kafka_offset":${BigInt(values.offset)}}` : values.offset);
  const body = [
    (isSink ? numberField : textArea)("Offset", { required: true, ...bind("offset") }, userText(partitionText(row.partition))),
    lossNotice(skipped ?? "The connector continues there when you resume it. An earlier offset repeats records, and a later one skips them."),
  ];
  return h(ActionDialog, { title: "Set the offset", verb: "Save", body, send, close });
}

/** @param {{ connector: Connector }} props */
export function ConnectorOffsets({ connector: { connect, name, state, type, tasks } }) {
  const resource = useResource("connector/offsets", { name, connect }, { intervalMs: INTERVAL_MS });
  const denial = useConnectDenial() ?? (state === "STOPPED" && tasks.length === 0 ? null : "Stop the connector first.");

  const reset = async () => void (await post("connector/reset-offsets", { connect, name }));
  const resetDialog = (/** @type {() => void} */ close) => h(ActionDialog, {
    title: "Reset the offsets", verb: "Reset", send: reset, close, confirm: name,
    body: lossNotice("The connector starts like a new one when you resume it, so it may repeat all records."),
  });
  const setButton = (/** @type {ConnectorOffset} */ row) => {
    const save = async (/** @type {string} */ offset) => {
      await post("connector/set-offset", { connect, name, partition: row.partition, offset });
    };
    return h(ChangeButton, { label: "Set", denial, dialog: (close) => h(SetDialog, { row, isSink: type === "sink", save, close }) });
  };
  const code = (/** @type {string | null} */ text) => (text === null ? UNKNOWN : html`<code class="wrap">${userText(text)}</code>`);
  const targetColumn = { title: "In the target", cell: (/** @type {ConnectorOffset} */ row) => code(offsetText(row.target)) };

  const content = loaded(resource, ({ offsets, target_error }) => [
    target_error ? errorMessage(`The positions in the target can't be read: ${target_error}`) : null,
    table({
      label: "Offsets",
      rows: offsets,
      rowKey: (row) => row.partition,
      empty: "The connector has no offsets.",
      columns: [
        { title: "Partition", cell: (row) => code(partitionText(row.partition)) },
        { title: "Offset", cell: (row) => code(offsetText(row.offset)) },
        ...(offsets.some((row) => row.target !== null) ? [targetColumn] : []),
        { title: "Actions", cell: setButton },
      ],
    }),
  ]);
  return card("Offsets", content, h(ChangeButton, { label: "Reset offsets", denial, dialog: resetDialog }));
}
