/** A page of the web UI. All scripts can use this type without an import. */
type Page = {
  title: string,
  /** Requests the page's data regularly, and can call changed when a part has arrived. */
  read?: (changed: () => void) => Promise<any>,
  /** The page can be shown before the state has been read. */
  early?: boolean,
  /** The page can be shown before its first read has returned, because it keeps nothing from earlier visits. */
  gradual?: boolean,
  /** Is called at the end. */
  leave?: () => void,
  show: (changed: () => void) => any,
};
