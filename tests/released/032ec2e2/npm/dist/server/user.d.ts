export type EndpointUser = string | {
    id: string;
    value?: string | undefined;
} | null | undefined | false;
