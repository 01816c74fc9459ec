export type EndpointUser = string | {
    id: string;
    value?: string | undefined;
} | null | undefined | false;
export interface User {
    id: string;
    value: string | undefined;
}
