// The API's responses; docs/internals/console.md has the conventions. This file is for the type checker, and isn't served.

type Count = number | null;
type State = "starting" | "ok" | "unreachable";

export interface Status {
  version: string;
  user: string | null;
  read_only: boolean;
  now_ms: number;
  interval_ms: number;
  registry: string | null;
  cluster: { state: State; bootstrap: string; id: string | null; error: string | null; sampled_ms: Count };
  connect: { id: number; url: string; state: State; error: string | null }[];
}

export interface GraphNode {
  id: string;
  kind: "source" | "sink" | "view" | "topic" | "streams" | "group" | "service";
  name: string;
  state: string | null;
  problems: string[];
  connect?: number;
  rate?: Count;
}

export interface GraphEdge {
  from: string;
  to: string;
  kind: "writes" | "reads" | "dead_letters";
  rate: Count;
  lag: Count;
  trouble: boolean;
}

export interface Pipeline {
  nodes: GraphNode[];
  edges: GraphEdge[];
  omitted_nodes: number;
  idle_topics: number;
}

export type NodeReference = Pick<GraphNode, "id" | "kind" | "name" | "connect">;

export interface Overview {
  nodes: number;
  nodes_up: number;
  topics: number;
  partitions: number;
  offline_partitions: number;
  under_replicated_partitions: number;
  rate: Count;
  graph_nodes: number;
  warnings: string[];
  problems: { text: string; node: NodeReference | null }[];
  omitted_problems: number;
  risks: string[];
  user_findings: { user: string; text: string }[];
  lagging: number;
  unknown_lags: number;
  lags: { reader: NodeReference; topic: string; lag: Count; rate: Count }[];
  busiest: { id: string; name: string; rate: Count; records: Count }[];
}

interface Traffic {
  written_bytes_per_second: number;
  read_bytes_per_second: number;
  throttled_ms_per_second: number;
}

export interface UserTraffic extends Traffic {
  name: string;
  requests_per_minute: number;
  producer_ids_per_minute: number;
  findings: string[];
}

export interface ClientTraffic extends Traffic {
  user: string;
  client_id: string;
  address: string;
  software: string | null;
  connections: number;
}

export interface Disk {
  path: string;
  error: string | null;
  total_bytes: Count;
  usable_bytes: Count;
  size_bytes: Count;
}

export interface ClusterNode {
  id: number;
  host: string | null;
  port: Count;
  rack: string | null;
  state: "up" | "fenced" | "down";
  is_broker: boolean;
  is_voter: boolean;
  leaders: Count;
  replicas: Count;
  problems: string[];
  disks: Disk[];
}

export interface Mirror {
  sources: { cluster: string; promoted: boolean; reported_ms: number | null; offsets_ms: number | null }[];
  topics: { name: string; state: string; lag: number | null; caught_up_ms: number | null }[];
  problems: string[];
}

export interface Move {
  topic: string;
  partition: number;
  replicas: number[];
  adding: number[];
  removing: number[];
  size_bytes: Count;
  copied_bytes: Count;
}

export interface Cluster {
  cluster_id: string | null;
  controller: Count;
  problems: string[];
  partitions: Count;
  offline_partitions: Count;
  under_replicated_partitions: Count;
  quorum: { leader: Count; voters: number[] } | null;
  nodes: ClusterNode[];
  moves: Move[];
}

interface TopicTotals {
  name: string;
  internal: boolean;
  records: Count;
  size_bytes: Count;
  rate: Count;
  problems: string[];
}

export interface TopicSummary extends TopicTotals {
  partitions: number;
  replication_factor: Count;
}

export interface Partition {
  partition: number;
  leader: Count;
  replicas: number[];
  in_sync_replicas: number[];
  start_offset: string | null;
  end_offset: string | null;
  size_bytes: Count;
  remote_bytes: Count;
  upload_lag_bytes: Count;
}

export interface Topic extends TopicTotals {
  groups: { name: string; lag: Count }[];
  partitions: Partition[];
}

export interface TopicSetting {
  name: string;
  value: string | null;
  source: "topic" | "broker" | "cluster" | "file" | "default" | "unknown";
  sensitive: boolean;
}

interface GroupTotals {
  name: string;
  kind: "group" | "share" | "streams" | "sink" | "other";
  state: string | null;
  lag: Count;
  rate: Count;
  problems: string[];
}

export interface GroupSummary extends GroupTotals {
  members: Count;
  topics: Count;
}

export type History = [time_ms: number, lag: Count][];

export interface Group extends GroupTotals {
  protocol: string | null;
  coordinator: Count;
  /** The causes of its recent rebalances, the latest first. */
  rebalances?: string[];
  members: { id: string; instance_id: string | null; client_id: string; host: string; partitions: Count }[];
  partitions: {
    topic: string;
    partition: number;
    committed_offset: string | null;
    end_offset: string | null;
    lag: Count;
    member: string | null;
  }[];
  history: History;
}

export interface Field {
  format: "text" | "json" | "avro" | "protobuf" | "json_schema" | "hex" | "int32" | "int64" | "double";
  text: string;
  size_bytes: number;
  truncated: boolean;
  row?: { format: "text" | "json"; text: string; truncated: boolean; exact?: boolean };
  schema_id?: number;
  message?: string;
  guessed?: boolean;
  inexact?: boolean;
  base64?: string;
  hidden?: boolean;
  error?: string;
}

export interface KafkaRecord {
  partition: number;
  offset: string;
  timestamp_ms: string | null;
  key: Field | null;
  value: Field | null;
  headers: { name: string; value: Field | null; describes_failure?: boolean }[];
  omitted_headers: number;
  /** A reference is a share group's letter without a copy of its job. */
  dead_letter: { topic: string | null; reason: string | null; is_reference: boolean } | null;
}

export interface RecordQuery {
  topic: string;
  partition?: number;
  from?: string;
  time_ms?: string;
  offset?: string;
  cursor?: string;
  limit?: number;
  filter?: string;
  where?: string;
  /** That of the condition. */
  time_zone?: string;
  key_format: string;
  value_format: string;
}

export interface SqlResult {
  columns: string[];
  /** Each cell is its JSON. */
  rows: string[][];
  truncated: boolean;
  warnings: string[];
  /** Only of a live query. The total includes the rows that were left out. `stale` names a view among its inputs that isn't up to date. */
  live?: { total: number; has_keys: boolean; stale: string | null };
}

/** A statement that the page must confirm, and then send to "view/change". */
export interface ViewChange {
  verb: "create" | "replace" | "drop";
  name: string;
  deletes_topic: boolean;
  removed_properties?: string[];
  statement: string;
}

export interface RecordPage {
  records: KafkaRecord[];
  newer: string;
  older: string | null;
  scanned: number;
  warnings: string[];
  stopped: "end" | "limit" | "scan_limit" | "time_limit";
  partitions: { partition: number; start_offset: string; end_offset: string; scanned_from: string; scanned_to: string }[];
}

interface ConnectorTotals {
  connect: number;
  name: string;
  type: "source" | "sink" | "unknown";
  class: string | null;
  state: string;
  problems: string[];
}

export interface ConnectorSummary extends ConnectorTotals {
  tasks: number;
  failed_tasks: number;
}

export interface Connector extends ConnectorTotals {
  worker: string | null;
  trace: string | null;
  tasks: { id: number; state: string; worker: string | null; trace: string | null }[];
  config: Record<string, string>;
  revision?: string;
  topics: string[];
  dead_letters: { topic: string; records: Count } | null;
}

/** Each member is JSON text. */
export interface ConnectorOffset {
  partition: string;
  offset: string | null;
  target: string | null;
}

export interface Setting {
  name: string;
  type: string;
  required: boolean;
  default: string | null;
  importance: string;
  documentation: string | null;
  group: string | null;
  display_name: string | null;
  errors?: string[];
  recommended?: string[];
  visible?: boolean;
}

export interface LoginMethods {
  password: boolean;
  oidc: boolean;
  cluster: string | null;
  clusters: string[];
}

/** Only the preview of a reset has `to`. */
export interface OffsetChange {
  topic: string;
  partition: number;
  from: string | null;
  to?: string;
}

export interface Schema {
  version: number;
  id: number;
  type: "AVRO" | "JSON" | "PROTOBUF";
  text: string;
  references: { name: string; subject: string; version: number }[];
}

export interface Acl {
  principal: string;
  host: string;
  permission: string;
  operation: string;
  resource: string;
  pattern: string;
  name: string;
}

interface WrittenRecord {
  topic: string;
  partition: number;
  offset: string;
}

export interface GetRoutes {
  mirror: Mirror;
  login: LoginMethods;
  status: Status;
  overview: Overview;
  pipeline: Pipeline;
  rights: { operations: string[] | null };
  nodes: Cluster;
  topics: { topics: TopicSummary[] };
  topic: Topic;
  "topic/settings": { settings: TopicSetting[] };
  "topic/preview": { id: string; partitions: number; records: Count; ends: { partition: number; offset: string }[] };
  groups: { groups: GroupSummary[] };
  group: Group;
  clients: { users: UserTraffic[]; clients: ClientTraffic[] };
  "group/offsets": { members: number; offsets: OffsetChange[] };
  "group/preview": { members: number; offsets: OffsetChange[]; skipped: number; repeated: number; warning: string | null };
  subjects: { subjects: string[] };
  subject: { versions: number[]; compatibility: string | null };
  schema: Schema;
  acls: { acls: Acl[] };
  users: { users: { name: string; mechanisms: string[] }[] };
  /** The result is null while the version is the one that the page has seen. */
  "sql/rows": { version: number; result: SqlResult | null };
  record: KafkaRecord;
  "record/template": { key: string | null; value: string | null };
  connectors: { connectors: ConnectorSummary[] };
  connector: Connector;
  "connector/offsets": { offsets: ConnectorOffset[]; target_error: string | null };
  plugins: { plugins: { class: string; type: string; version: string | null }[] };
  plugin: { fields: Setting[] };
}

export interface PostRoutes {
  login: {};
  logout: {};
  records: RecordPage;
  sql: SqlResult | { change: ViewChange };
  "sql/follow": {};
  "view/change": { message: string };
  "sql/cancel": { found: boolean };
  "record/produce": WrittenRecord;
  "record/resend": WrittenRecord;
  "topic/create": {};
  "topic/configure": {};
  "topic/grow": {};
  "topic/empty": {};
  "topic/delete": {};
  "group/reset": {};
  "group/delete-offsets": {};
  "group/delete": {};
  "acl/create": {};
  "acl/delete": {};
  "user/create": {};
  "user/password": {};
  "user/delete": {};
  "connector/validate": { error_count: number; fields: Setting[] };
  "connector/create": {};
  "connector/update": {};
  "connector/pause": {};
  "connector/resume": {};
  "connector/stop": {};
  "connector/set-offset": {};
  "connector/reset-offsets": {};
  "connector/restart": {};
  "connector/delete": {};
}

/** The parameters of a URL. Those that are null or undefined are left out. */
export type Parameters = Record<string, string | number | null | undefined>;
