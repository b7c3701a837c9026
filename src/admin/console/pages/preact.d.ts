// Types for the parts of preact.js that the pages use. preact.js is `preact/standalone.module.js` of the npm package htm 3.1.1,
// unchanged; see NOTICE.

/** The result of a template. */
export interface Markup {
  readonly type: unknown;
}
/** Strings and numbers become text nodes, never HTML. */
export type Content = Markup | string | number | boolean | null | undefined | Content[];

export interface Context<T> {
  Provider: (props: { value: T; children: Content }) => Content;
}

export function html(strings: TemplateStringsArray, ...values: unknown[]): Markup;
export function h<P>(component: (props: P) => Content, props: NoInfer<P> & { key?: string }): Markup;
export function render(content: Content, parent: Element): void;
export function createContext<T>(initial: T): Context<T>;
export function useContext<T>(context: Context<T>): T;
export function useState<T>(initial: T | (() => T)): [T, (next: T | ((previous: T) => T)) => void];
export function useRef<T>(initial: T): { current: T };
export function useMemo<T>(compute: () => T, inputs: unknown[]): T;
export function useEffect(effect: () => void | (() => void), inputs?: unknown[]): void;
export function useLayoutEffect(effect: () => void | (() => void), inputs?: unknown[]): void;
export function useErrorBoundary(onError?: (error: unknown) => void): [unknown, () => void];
