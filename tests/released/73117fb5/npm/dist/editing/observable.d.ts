export interface Subscribable<State> {
    readonly subscribe: (listener: (state: State) => void) => () => void;
    readonly getSnapshot: () => State;
}
