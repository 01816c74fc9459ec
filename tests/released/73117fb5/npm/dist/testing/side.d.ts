export declare function checkpoint(label?: string): Promise<void>;
