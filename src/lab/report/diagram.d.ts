// The data of the message diagram. The program writes the rows; diagram_rows.js adds the last
// group of fields.

interface KeyState {
  key: string;
  siblings: { value?: string; dot?: string }[];
  clock?: string;
  index?: number;
}

interface Row {
  type: string;
  at: number;
  node?: number;
  to?: number;
  id?: number;
  send?: number;
  partition?: number;
  term?: number;
  client?: number | string;
  start?: number;
  name?: string;
  text?: string;
  detail?: string;
  level?: string;
  role?: string;
  key?: string;
  delivery?: string;
  initial?: boolean;
  unanswered?: boolean;
  failed?: boolean;
  states?: KeyState[];

  topic?: string;
  keys?: string[];
  nodes?: number[];
  order?: number;
  lanes?: Record<number, string>;
  sent?: Row;
  received?: Row;
}

interface DiagramData {
  rows: Row[];
  finished: number;
  partitions: number;
  omitted: string;
}

interface RowFilter {
  topics: Set<string>;
  key: string | null;
  node: number;
  lost_only: boolean;
}

// By key and dot.
type Writes = Map<string, { value?: string; clock?: string }>;
