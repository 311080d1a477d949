// The JSON of the HTTP API, as far as the console uses it (docs/getting-started/console.md).

interface ClusterNode {
  id: number;
  reporting: number;
  zone?: string;
  reads?: string;
  writes?: string;
  leads?: number;
  lag?: number;
  alarms?: string;
  memory_resident?: number;
  memory_total?: number;
  memory_dataset?: number;
  memory_budget?: number;
  memory_share?: number;
  memory_keys?: number;
  memory_keys_limit?: number;
  memory_clients?: number;
  memory_clients_limit?: number;
  memory_work?: number;
  memory_work_limit?: number;
  disk_free?: number;
  disk_total?: number;
  [rate: `${string}s_per_sec`]: number;
  [latency: `${string}_usec`]: number;
}

interface Keyspace {
  name: string;
  core: "ordered" | "leaderless";
  first_partition: number;
  partitions: number;
  replicas?: number;  // if it is placed
  n?: number;  // if it is leaderless, like the next
  w?: number;
}

// The lists of nodes are ids joined by "+", or "-" for none.
interface PlacedPartition {
  keyspace: string;
  partition: number;
  first_slot: number;
  last_slot: number;
  leader: number;
  resident: string;
  arriving: string;
  leaving: string;
  keys?: number;
  bytes?: number;
}

interface Reading {
  keyspace: string;
  replica: number;
  source: number | "leader";
  state: string;
  staleness_usec: number;
  recent?: number;
  p50_usec?: number;
  p99_usec?: number;
}

interface PartitionStatus {
  partition: number;
  leader: number;
  term: number;
  commit: number;
  applied: number;
  keys: number;
  integrity: string;
  alarm?: number;
}

interface KeyspaceLimit {
  keyspace: string;
  scope: "own" | "shared";
  used_memory: number;
  maxmemory: number;
  maxmemory_policy: string;
  evicted_keys: number;
}

interface Problem {
  kind: string;
  severity: "critical" | "warning" | "notice";
  cause: string;
  effect: string;
  remedy: string;
  nodes: number[];
  keyspaces: string[];
}

interface NodeUsage {
  cpu_percent?: number;
  requests_per_sec?: number;
  errors_per_sec?: number;
  memory_used?: number;
  memory_limit?: number;
  disk_free?: number;
  disk_total?: number;
}

interface HealthNode extends NodeUsage {
  id: number;
  zone: string;
  address: string;
  state: string;
  membership: string;
  replicas: number;
  leads: number;
  alarms: string[];
  version?: string;
  uptime_seconds?: number;
}

interface Availability {
  partitions: number;
  unavailable_partitions: number;
  under_replicated_partitions: number;
  failures_tolerated: number;
}

interface HealthKeyspace extends Availability {
  name: string;
  core: "ordered" | "leaderless";
  placement: string;
  leaders: number[];
  keys?: number;
  bytes?: number;
  limit_bytes?: number;
  limit_shared: boolean;
}

interface CatchUp {
  node: number;
  kind: string;
  keyspace: string;
  partitions: number;
  done_bytes: number;
  total_bytes: number;
  bytes_per_sec: number;
  elapsed_seconds: number;
  remaining_seconds?: number;
}

interface Health extends Availability {
  state: "healthy" | "degraded" | "unavailable";
  summary: string;
  node: number;
  time_ms: number;
  cluster_version: number;
  last_backup_ms?: number;
  problems: Problem[];
  nodes: HealthNode[];
  keyspaces: HealthKeyspace[];
  catch_ups: CatchUp[];
}

interface ClusterEvent {
  time_ms: number;
  kind: string;
  severity: string;
  text: string;
}

interface SlowRequest {
  time_ms: number;
  node: number;
  duration_usec: number;
  command: string;
  keyspace: string;
  arguments?: string[];
}

interface Events {
  time_ms: number;
  events: ClusterEvent[];
  slow_requests: SlowRequest[];
}

interface Cluster {
  cluster: string;
  home: number;  // the node that serves this page; added by loadCluster()
  health: Health;  // as that node sees it; added by loadCluster()
  fault_injection: boolean;
  consoles: { node: number; host: string; port: number }[];
  nodes: ClusterNode[];
  links: { from: number; to: number; up: number; rtt_usec?: number }[];
  faults: { node: number; rule: string }[];
  keyspaces: Keyspace[];
  placement: PlacedPartition[];
  staleness: Reading[];
  shared_limit: {
    shared_used_memory: number;
    shared_maxmemory: number;
    shared_maxmemory_policy: string;
  };
  limits: KeyspaceLimit[];
  status: {
    node: { node: number; version: string };
    peers: { peer: number; link: string; lag?: number }[];
    partitions: PartitionStatus[];
  };
}

interface Value {
  value?: string;
  value_base64?: string;
}

// A field or member, in a keyspace with conflict=merge.
interface Named {
  element?: string;
  element_base64?: string;
}

interface MergeEntry extends Value, Named {
  type: string;
  version: string;
  kind: "value" | "total" | "offset" | "tombstone";
}

interface KeyRecord extends Value {
  version: string;
  type?: string;
  deleted?: boolean;
  expired?: boolean;  // added by loadReplicas(), with `deleted`
  elements?: number;
  bytes?: number;
  truncated?: boolean;
  deadline_ms?: number;
  entries?: MergeEntry[];
}

type Target = { keyspace: string; key: string };  // both are bytes

interface Replica {
  node: number;
  error?: string;
  versions?: KeyRecord[];
  vector?: string[];  // the highest version seen from each writer
}

interface Replicas {
  replicas: Replica[];
  conflicts?: (KeyRecord & Named & { winner: string; written_ms: number; node?: number })[];
}

interface ListedKey {
  key?: string;
  key_base64?: string;
  type?: string;
  ttl_ms?: number;
  size?: number;
}

interface Sample {
  node: number;
  age_ms: number;
  [rate: `${string}s_per_sec`]: number;
  [latency: `${string}_usec`]: number;
}

interface KeyspacePolicy {
  id: number;
  name: string;
  core: "ordered" | "leaderless";
  level?: string;
  transition?: string;
  split?: "plan" | "cancelled" | "copy" | "hold" | "seal";
  replicas?: number;
  scope?: "keyspace" | "transaction" | "partition";
  leaders?: string;
  leaseholders?: string;
  n?: number;
  w?: number;
  r?: number;
  durability?: string;
  conflict?: string;
  conditions?: string;
}

interface PrefixPolicy {
  keyspace: string;
  prefix?: string;
  prefix_base64?: string;
  level: string;
}

interface UserPolicy {
  name?: string;
  name_base64?: string;
  level?: string;
}

interface UserPermissions {
  access: { has_users: number };
  actions: { name: string; allowed: number }[];
  keyspaces: { name: string }[];
}

interface Poller {
  start(): void;
  stop(): void;
}

interface ApiResponse {
  status: number;
  headers: Headers;
  bytes: Uint8Array;
  text: string;
}

interface ApiOptions extends RequestInit {
  headers?: Record<string, string>;
  timeoutMs?: number;
}

// What an element may contain. Values that are false, null or undefined are left out.
type Content = Node | string | number | boolean | null | undefined | Content[];
type Attributes = Record<string, string | number>;
type Fields = Record<string, HTMLInputElement & HTMLSelectElement>;
